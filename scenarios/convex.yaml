# Sixteen workers on a ring solve a ridge regression with full gradients. Look at the suboptimality: each worker has its
# own samples, so with a constant learning rate, D-PSGD stops short of the optimum. Gradient tracking and EXTRA correct
# this bias, and converge linearly.
# All arms have the same rate, so the figure compares where they end, and not which is fastest after tuning.
title: Gradient tracking and EXTRA reach the optimum, but D-PSGD does not
repeats: 4
workers: 16
topology: ring
until: {steps: 1000}
problem:
  model: linear
  data: {name: diabetes, standardize: true, partition: disjoint}
  l2: 0.5
  batch_size: all
optimizer: {learning_rate: 0.02}
probe: {suboptimality: true}
dtype: float64
arms: [dpsgd, gradient_tracking, extra]
