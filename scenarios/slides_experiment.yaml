# The three arms of GoSGD's slides, from `gosgd_experiment_cifar10`. The data set, the eight workers, the batch size, the
# learning rate and the size of the model are the authors'; p, the cluster and the target are gossim's. Look at the loss
# against steps per worker, and then against time. The data are downloaded once, or read from a folder with
# --set problem.data.directory=DIR. This takes about 90 minutes on one core; the same command resumes an interrupted run.
title: The experiment of GoSGD's slides on CIFAR-10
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
  pull: {algorithm: {name: gosgd_pull, pull_probability: 0.1}}
  synchronous: {algorithm: {name: allreduce, collective: ring}}
  single: {algorithm: {name: sgd}, workers: 1}
