# The experiment of GoSGD's authors, on images that need no download. The model with 286,154 parameters, the eight
# workers, the batch size 20 and the learning rate 0.01 are theirs. MNIST instead of CIFAR-10, the step times, the links
# and the target are gossim's. Look at the loss against steps per worker, and then against time. Per step, most arms are
# similar; synchronous SGD loses time by waiting. `gosgd_experiment_tuned` has a learning rate for each arm. The
# gradients are really computed, so this takes about 15 minutes on two cores.
title: Gossip, EASGD, synchronous and a single worker, with the network of GoSGD's experiment
repeats: 3
until: {time_s: 40}
target: {test_loss: 1.0}
workers: 8
problem:
  model: {name: gosgd_cnn}
  data: {name: mnist5k, channels: 3, partition: iid}
  batch_size: 20
optimizer: {learning_rate: 0.01}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
network:
  latency_s: 0.001
  bandwidth_bytes_per_s: 1.25e8
  sharing: fair
probe: {every_s: 4.0, train_samples: 500}
arms:
  gossip_p_1: {algorithm: {name: gosgd_push, push_probability: 1.0}}
  gossip_p_0.1: {algorithm: {name: gosgd_push, push_probability: 0.1}}
  gossip_p_0.01: {algorithm: {name: gosgd_push, push_probability: 0.01}}
  pull_p_0.1: {algorithm: {name: gosgd_pull, pull_probability: 0.1}}  # the form of the authors' slides
  # ρ = 0.9/M, the moving rate that the authors of EASGD suggest, and a period of 10 steps.
  easgd: {algorithm: {name: easgd, period: 10, moving_rate: 0.1125}}
  synchronous: {algorithm: {name: allreduce, collective: ring}}
  single: {algorithm: {name: sgd}, workers: 1}
