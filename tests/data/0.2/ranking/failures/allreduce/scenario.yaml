schema_version: 1
title: Each worker fails about every 300 steps, for the time of 50
seed: 0
repeats: 2
target:
  train_loss: null
  test_loss: 2.27
  test_accuracy: null
unused: warn
until:
  time_s: 48.0
  gradient_steps: 48
  epochs: null
  cost: null
  energy_kwh: null
workers: 8
problem:
  model:
    name: mlp
    hidden:
    - 32
    dropout: 0.0
  data:
    name: digits
    partition:
      name: iid
    validation: 0.2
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
  learning_rate: 0.2
  schedule:
    name: constant
  weight_decay: 0.0
  momentum: 0.0
  nesterov: false
compute:
  time_s:
    distribution: lognorm
    s: 0.25
    scale: 0.1
  stragglers: []
network:
  latency_s: 0.001
  jitter_s: null
  bandwidth_bytes_per_s: 500000.0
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
faults:
- workers: null
  fraction: null
  name: failures
  mean_time_to_failure_s: 30.0
  repair_s: 5.0
  machines_per_worker: 1
  parameters: fetched
restart: null
prices: null
watts: null
topology:
  name: complete
  mixing: metropolis_hastings
probe:
  every_s: 0.016
  gradient_gap: false
  layers: false
  own_models: false
  own_models_sample: null
dtype: float32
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
      timeout_s: 1.0
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      backup: 0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 0.8
