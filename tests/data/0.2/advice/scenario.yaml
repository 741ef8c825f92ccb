# Run this where `gossim advise` ran: files and modules are found from there.
title: Which algorithm for this cluster?
network:
  latency_s: 10ms
  bandwidth_bytes_per_s: 1MB/s
  sharing: fair
problem:
  model:
    name: logistic
  data:
    name: toy_data:data
    validation: 0.2
    partition: iid
  batch_size: 4
workers: 2
compute:
  time_s: 1s
  stragglers:
  - workers:
    - 0
    factor: 1
  - workers:
    - 1
    factor: 1
until:
  time_s: 18.0
optimizer:
  learning_rate: 0.1
probe:
  every_s: 0.12
target:
  validation_loss: 0.213
repeats: 3
arms:
  allreduce:
    algorithm:
      name: allreduce
      collective: ring
    until:
      time_s: 18.0
    probe:
      every_s: 0.12
    optimizer:
      learning_rate: 12.0
  local_4:
    algorithm:
      name: local_sgd
      period: 4
      collective: ring
    until:
      time_s: 18.0
    probe:
      every_s: 0.12
    optimizer:
      learning_rate: 12.0
  local_16:
    algorithm:
      name: local_sgd
      period: 16
      collective: ring
    until:
      time_s: 18.0
    probe:
      every_s: 0.12
    optimizer:
      learning_rate: 12.0
  gosgd_push:
    algorithm:
      name: gosgd_push
      push_probability: 0.1
    until:
      time_s: 18.0
    probe:
      every_s: 0.12
    optimizer:
      learning_rate: 12.0
  adpsgd:
    algorithm:
      name: adpsgd
      local_steps: 1
    until:
      time_s: 18.0
    probe:
      every_s: 0.12
    optimizer:
      learning_rate: 6.0
  dpsgd:
    algorithm:
      name: dpsgd
      local_steps: 1
    topology: ring
    until:
      time_s: 18.0
    probe:
      every_s: 0.12
    optimizer:
      learning_rate: 12.0
  alone:
    algorithm:
      name: sgd
    workers: 1
    until:
      time_s: 18.0
    probe:
      every_s: 0.12
    optimizer:
      learning_rate: 12.0
