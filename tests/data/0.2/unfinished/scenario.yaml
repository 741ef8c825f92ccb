schema_version: 1
title: Interrupted in the second of three arms
seed: 0
repeats: 1
target: null
unused: refuse
until:
  time_s: null
  gradient_steps: 90
  epochs: null
  cost: null
  energy_kwh: null
workers: 3
problem:
  model:
    name: mlp
    hidden:
    - 4
    dropout: 0.0
  data:
    name: toy_data:data
    partition:
      name: iid
    task: classification
  batch_size: 4
  sampling: with_replacement
  evaluate:
    train_samples: null
    test_samples: null
    validation_samples: null
  weighting: equal
  loss: null
  metrics: null
optimizer:
  name: sgd
  learning_rate: 0.05
  schedule:
    name: constant
  weight_decay: 0.0
  momentum: 0.9
  nesterov: false
compute:
  time_s:
    distribution: lognorm
    s: 0.4
    scale: 0.1
  stragglers: []
network:
  latency_s: 0.05
  jitter_s: null
  bandwidth_bytes_per_s: 1000000.0
  efficiency: 1.0
  sharing: fair
  message_overhead_s: 0.0
  after_idle_s: 0.0
  message_bytes: null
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
  every_s: 1.0
  gradient_gap: false
  layers: false
  own_models: false
  own_models_sample: null
dtype: float64
device: cpu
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
  push:
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.5
    until:
      gradient_steps: 900
  local:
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
      period: 5
