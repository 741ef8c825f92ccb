# Run this from the directory in which `gossim advise` ran: paths and modules are relative to it.
title: Which algorithm for this cluster?
workers: 8
compute:
  time_s: 0.1
  stragglers:
  - name: random_slowdown
    probability: 0.25
    factor: 5
network:
  latency_s: 0.0001
  bandwidth_bytes_per_s: 1250000000.0
  sharing: fair
  message_bytes: 1 MB
problem: none
target: null
repeats: 3
until:
  gradient_steps: 2568
probe:
  every_s: 1000000000.0
arms:
  allreduce:
    algorithm:
      name: allreduce
      collective: ring
    until:
      gradient_steps: 2568
    probe:
      every_s: 16.0
  ddp:
    algorithm:
      name: allreduce
      collective: direct
    until:
      gradient_steps: 2568
    probe:
      every_s: 16.0
  backup:
    algorithm:
      name: allreduce
      collective: direct
      backup: 1
    until:
      gradient_steps: 2247
    probe:
      every_s: 13.0
  accumulate_4:
    algorithm:
      name: allreduce
      collective: direct
    optimizer:
      accumulate: 4
      learning_rate: 0.1
    until:
      gradient_steps: 640
    probe:
      every_s: 10.0
  local_4:
    algorithm:
      name: local_sgd
      period: 4
      collective: direct
    until:
      gradient_steps: 2568
    probe:
      every_s: 10.0
  local_16:
    algorithm:
      name: local_sgd
      period: 16
      collective: direct
    until:
      gradient_steps: 2568
    probe:
      every_s: 8.6
  diloco:
    algorithm:
      name: diloco
      outer:
        name: sgd
        learning_rate: 0.7
        momentum: 0.9
        nesterov: true
      period: 16
      collective: direct
    until:
      gradient_steps: 2568
    probe:
      every_s: 8.6
  gosgd_push:
    algorithm:
      name: gosgd_push
      push_probability: 0.1
    until:
      gradient_steps: 2568
    probe:
      every_s: 1.4
  adpsgd:
    algorithm:
      name: adpsgd
      local_steps: 1
    until:
      gradient_steps: 2568
    probe:
      every_s: 1.3
  dpsgd:
    algorithm:
      name: dpsgd
      local_steps: 1
    topology: ring
    until:
      gradient_steps: 2568
    probe:
      every_s: 1.9
