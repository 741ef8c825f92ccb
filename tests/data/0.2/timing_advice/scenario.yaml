# Run this where `gossim advise` ran: files and modules are found from there.
title: Which algorithm for this cluster?
network:
  latency_s: 10ms
  bandwidth_bytes_per_s: 1MB/s
  message_bytes: 1MB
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
problem: none
target: null
repeats: 3
until:
  gradient_steps: 642
probe:
  every_s: 1000000000.0
arms:
  allreduce:
    algorithm:
      name: allreduce
      collective: ring
    probe:
      every_s: 13.0
  local_4:
    algorithm:
      name: local_sgd
      period: 4
      collective: ring
    probe:
      every_s: 8.1
  local_16:
    algorithm:
      name: local_sgd
      period: 16
      collective: ring
    probe:
      every_s: 6.8
  gosgd_push:
    algorithm:
      name: gosgd_push
      push_probability: 0.1
    probe:
      every_s: 6.4
  adpsgd:
    algorithm:
      name: adpsgd
      local_steps: 2
    probe:
      every_s: 9.7
  dpsgd:
    algorithm:
      name: dpsgd
      local_steps: 2
    topology: ring
    probe:
      every_s: 6.5
