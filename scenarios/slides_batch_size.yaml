# The comparison of batch sizes in GoSGD's slides: one worker takes the same number of steps with each. The data set and
# the batch sizes are the authors'; all other settings are gossim's. Look at the loss against steps. A step on 1024
# samples needs 64 times the computation of a step on 16, which the simulated time does not show. This takes about ten
# minutes on one core.
title: Batches of 16, 128 and 1024 images of CIFAR-10
repeats: 1
until: {steps: 300}
workers: 1
problem:
  model: {name: gosgd_cnn}
  data: {name: cifar10, partition: iid}
  batch_size: 16
  evaluate: {train_samples: 500, test_samples: 2000}
optimizer: {learning_rate: 0.1}
probe: {every_s: 20}
arms:
  batch_16: {algorithm: {name: sgd}}
  batch_128: {algorithm: {name: sgd}, problem: {batch_size: 128}}
  batch_1024: {algorithm: {name: sgd}, problem: {batch_size: 1024}}
