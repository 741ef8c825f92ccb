# The task of the finding. study.py sets the probes and the end of each arm.
title: Fashion-MNIST to 81% test accuracy
seed: 0
until: {time_s: 300}
target: {averaged_test_accuracy: 0.81}
workers: 8
problem:
  model: {name: mlp, hidden: [32]}
  data: {name: fashion_mnist, validation: 0.1, standardize: true}
  batch_size: 4
  evaluate: {train_samples: 16, validation_samples: 2500, test_samples: 2500}
optimizer: {learning_rate: 0.2}
compute:
  time_s: {distribution: lognorm, s: 0.05, scale: 0.1}
network: {latency_s: 1 ms, bandwidth_bytes_per_s: 10180000, sharing: fair}
probe:
  every_s: 1
  running_average: {half_life_s: 2}
device: cpu
arms:
  allreduce: {algorithm: {name: allreduce}}
