# Run this from the directory in which `gossim advise` ran: paths and modules are relative to it.
title: Which algorithm for this cluster?
network:
  latency_s: 10ms
  bandwidth_bytes_per_s: 1MB/s
  sharing: fair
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
problem:
  batch_size: 4
  model:
    name: logistic
  data:
    name: toy_data:data
    validation: 0.2
    partition: iid
until:
  time_s: 18.0
optimizer:
  learning_rate: 0.1
probe:
  every_s: 0.18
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
      every_s: 0.18
    optimizer:
      learning_rate: 12.0
  ddp:
    algorithm:
      name: allreduce
      collective: recursive_doubling
    until:
      time_s: 18.0
    probe:
      every_s: 0.18
    optimizer:
      learning_rate: 12.0
  alone:
    algorithm:
      name: sgd
    workers: 1
    until:
      time_s: 24.0
    probe:
      every_s: 0.24
    optimizer:
      learning_rate: 6.0
  accumulate_4:
    algorithm:
      name: allreduce
      collective: recursive_doubling
    optimizer:
      accumulate: 4
      learning_rate: 6.0
    until:
      time_s: 18.0
    probe:
      every_s: 0.18
  local_4:
    algorithm:
      name: local_sgd
      period: 4
      collective: recursive_doubling
    until:
      time_s: 18.0
    probe:
      every_s: 0.18
    optimizer:
      learning_rate: 192.0
  local_16:
    algorithm:
      name: local_sgd
      period: 16
      collective: recursive_doubling
    until:
      time_s: 18.0
    probe:
      every_s: 0.18
    optimizer:
      learning_rate: 48.0
  diloco:
    algorithm:
      name: diloco
      outer:
        name: sgd
        learning_rate: 0.7
        momentum: 0.9
        nesterov: true
      period: 16
      collective: recursive_doubling
    until:
      time_s: 18.0
    probe:
      every_s: 0.18
    optimizer:
      learning_rate: 48.0
  gosgd_push:
    algorithm:
      name: gosgd_push
      push_probability: 0.1
    until:
      time_s: 18.0
    probe:
      every_s: 0.18
    optimizer:
      learning_rate: 96.0
  adpsgd:
    algorithm:
      name: adpsgd
      local_steps: 1
    until:
      time_s: 18.0
    probe:
      every_s: 0.18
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
      every_s: 0.18
    optimizer:
      learning_rate: 48.0
  no_communication:
    algorithm:
      name: sgd
    until:
      time_s: 18.0
    probe:
      every_s: 0.18
    optimizer:
      learning_rate: 48.0
