# The original experiment of GoSGD's authors: CIFAR-10, eight workers, batch size 20, learning rate 0.01, and 286,154
# parameters. Look at the loss against steps per worker, and then against time. The data are downloaded once, or read
# from a folder with --set problem.data.directory=DIR. Use a GPU: on two cores, one step of all eight workers takes 0.25
# s, so the authors' 10,000 steps take several hours with seven arms. `slides_experiment` has three of them.
title: GoSGD's experiment on CIFAR-10
repeats: 1
until: {time_s: 1000}
target: {test_loss: 1.0}
workers: 8
problem:
  model: {name: gosgd_cnn}
  data: {name: cifar10, partition: iid}
  batch_size: 20
optimizer: {learning_rate: 0.01}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
network:
  latency_s: 0.001
  bandwidth_bytes_per_s: 1.25e8
  sharing: fair
probe: {every_s: 50, train_samples: 500}
arms:
  gossip_p_1: {algorithm: {name: gosgd_push, push_probability: 1.0}}
  gossip_p_0.1: {algorithm: {name: gosgd_push, push_probability: 0.1}}
  gossip_p_0.01: {algorithm: {name: gosgd_push, push_probability: 0.01}}
  pull_p_0.1: {algorithm: {name: gosgd_pull, pull_probability: 0.1}}  # the form of the authors' slides
  # ρ = 0.9/M, the moving rate that the authors of EASGD suggest, and a period of 10 steps.
  easgd: {algorithm: {name: easgd, period: 10, moving_rate: 0.1125}}
  synchronous: {algorithm: {name: allreduce, collective: ring}}
  single: {algorithm: {name: sgd}, workers: 1}
