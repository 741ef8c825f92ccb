# `gosgd_experiment` with a learning rate for each arm, and a target of 90% accuracy; guessing gives 10%. The network,
# the eight workers and the batch size are those of GoSGD's authors, and all other settings are gossim's. Each rate was
# the best of three, a factor of 2 apart, in 12 to 14 s with `seed: 100` and `problem.data.validation: 400`. No
# synchronous trial held the target that soon, so the final validation loss chose the rate of both synchronous arms.
# Pull has the rate of push. Look at the times to the target: five seeds do not separate gossip from synchronous SGD.
# This takes about half an hour on one core.
title: The network of GoSGD's experiment, with a tuned learning rate for each arm
repeats: 5
until: {time_s: 23}
target: {test_accuracy: 0.9, hold_probes: 3}
workers: 8
problem:
  model: {name: gosgd_cnn}
  data: {name: mnist5k, channels: 3, partition: iid}
  batch_size: 20
  evaluate: {train_samples: 50, test_samples: 500}
optimizer: {learning_rate: 0.16}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
network:
  latency_s: 0.001
  bandwidth_bytes_per_s: 1.25e8
  sharing: fair
probe: {every_s: 1.0}
arms:
  gossip_p_0.1: {algorithm: {name: gosgd_push, push_probability: 0.1}}
  pull_p_0.1: {algorithm: {name: gosgd_pull, pull_probability: 0.1}}  # the form of the authors' slides
  easgd: {algorithm: {name: easgd, period: 10, moving_rate: 0.1125}}
  synchronous:
    algorithm: {name: allreduce, collective: ring}
    optimizer: {learning_rate: 0.32}
  synchronous_overlap:
    algorithm: {name: allreduce, collective: direct, buckets: 16}
    optimizer: {learning_rate: 0.32}
  single: {algorithm: {name: sgd}, workers: 1}
  no_messages: {algorithm: {name: sgd}}
