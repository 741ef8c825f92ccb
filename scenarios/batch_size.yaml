# One worker takes the same number of steps, at the same learning rate, with batch sizes of 16, 128 and 1024. The digits
# are shifted at random, so the model cannot fit every sample, and gradient noise limits the training loss. Look at the
# final losses: the larger the batch, the lower they are. However, a step on 1024 samples needs 64 times the computation
# of a step on 16. Here every step takes the same simulated time, so this cost does not appear.
title: SGD with batches of 16, 128 and 1024 samples, at the same number of iterations
repeats: 5
until: {gradient_steps: 1500}
workers: 1
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, partition: iid, standardize: true, augment: {shift: 2, evaluation: true}}
  batch_size: 16
optimizer: {learning_rate: 0.5}
compute:
  time_s: 0.01
probe: {every_s: 0.25}
arms:
  batch_16: {algorithm: {name: sgd}}
  batch_128: {algorithm: {name: sgd}, problem: {batch_size: 128}}
  batch_1024: {algorithm: {name: sgd}, problem: {batch_size: 1024}}
