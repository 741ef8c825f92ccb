schema_version: 1
title: Which algorithm for this cluster?
seed: 0
repeats: 3
target: null
unused: refuse
until:
  time_s: null
  gradient_steps: 642
  epochs: null
  cost: null
  energy_kwh: null
workers: 2
problem: null
optimizer: null
compute:
  time_s: 1.0
  stragglers:
  - workers:
    - 0
    fraction: null
    name: persistent
    factor: 1.0
  - workers:
    - 1
    fraction: null
    name: persistent
    factor: 1.0
network:
  latency_s: 0.01
  jitter_s: null
  bandwidth_bytes_per_s: 1000000.0
  efficiency: 1.0
  sharing: fair
  message_overhead_s: 0.0
  after_idle_s: 0.0
  message_bytes: 1000000
  loss: null
  partitions: []
  resend: false
  resend_timeout_s: 0.2
  places: null
trace: null
times_of: null
faults: []
restart: null
prices: null
watts: null
topology:
  name: complete
  mixing: metropolis_hastings
probe:
  every_s: 1000000000.0
  gradient_gap: false
  layers: false
  own_models: false
  own_models_sample: null
dtype: float32
device: auto
arms:
  allreduce:
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: ring
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      backup: 0
      reduction_s_per_byte: 0.0
    probe:
      every_s: 13.0
  local_4:
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: ring
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 4
    probe:
      every_s: 8.1
  local_16:
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: ring
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 16
    probe:
      every_s: 6.8
  gosgd_push:
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.1
    probe:
      every_s: 6.4
  adpsgd:
    algorithm:
      name: adpsgd
      compression:
        name: none
      local_steps: 2
      timeout_s: null
    probe:
      every_s: 9.7
  dpsgd:
    algorithm:
      name: dpsgd
      compression:
        name: none
      timeout_s: null
      local_steps: 2
      order: combine_then_adapt
    topology:
      name: ring
      mixing: metropolis_hastings
    probe:
      every_s: 6.5
