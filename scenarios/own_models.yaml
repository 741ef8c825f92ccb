# Each of ten workers has two of the ten digits, as the figure `class_counts` shows. Which algorithm is better depends
# on which model you will use. Look at the figure `own_models`: `dpsgd`, with ten steps between exchanges, takes more
# steps and has the better mean model. However, each worker's local model has drifted towards its two digits, and is
# worse than that of `allreduce`. Both arms have the same learning rate, which is not tuned.
title: The mean model and the workers' own rank algorithms differently
repeats: 3
until: {time_s: 60}
target: {validation_loss: 0.6}
workers: 10
problem:
  model: {name: logistic}
  data: {name: digits, validation: 0.1, partition: {name: classes, per_worker: 2}}
  batch_size: 10
optimizer: {learning_rate: 0.3}
compute: {time_s: {distribution: lognorm, s: 0.25, scale: 0.1}}
network: {latency_s: 0.02, bandwidth_bytes_per_s: 1.0e6, sharing: fair}
topology: ring
probe: {every_s: 2.0, own_models: true}
arms:
  dpsgd: {algorithm: {name: dpsgd, local_steps: 10}}
  allreduce: {algorithm: {name: allreduce}}
