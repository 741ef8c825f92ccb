# `slides_experiment` with one worker that is five times slower, and a synchronous arm that does not wait for it. The
# learning rate decays to 0, so that no arm wins only because averaging removes the noise of its last steps. Look at the
# final losses. This takes minutes on a GPU, and hours on one core. The learning rates were chosen on the validation data,
# among 0.05, 0.1, 0.2 and 0.4.
title: GoSGD's network on CIFAR-10, with one slow worker
repeats: 5
until: {time_s: 400}
workers: 8
problem:
  model: {name: gosgd_cnn}
  data: {name: cifar10, partition: iid, validation: 2000}
  batch_size: 20
  evaluate: {train_samples: 500}
optimizer: {learning_rate: 0.1, schedule: {name: cosine, over_s: 400}}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
  stragglers: [{workers: [0], factor: 5}]
network:
  latency_s: 0.001
  bandwidth_bytes_per_s: 1.25e8
  sharing: fair
probe: {every_s: 25}
arms:
  pull: {algorithm: {name: gosgd_pull, pull_probability: 0.1}}
  pull_always: {algorithm: {name: gosgd_pull, pull_probability: 1}, optimizer: {learning_rate: 0.2}}
  synchronous: {algorithm: {name: allreduce, collective: ring}, optimizer: {learning_rate: 0.2}}
  backup: {algorithm: {name: allreduce, collective: ring, backup: 1}, optimizer: {learning_rate: 0.2}}
  single: {algorithm: {name: sgd}, workers: 1, compute: {stragglers: []}}
