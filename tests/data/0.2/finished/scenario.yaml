schema_version: 1
title: A finished run
seed: 0
repeats: 2
target:
  train_loss: 0.5
  test_loss: null
  test_accuracy: null
unused: refuse
until:
  time_s: 4.0
  gradient_steps: null
  epochs: null
  cost: null
  energy_kwh: null
workers: 3
problem:
  model:
    name: quadratic
    dim: 3
    condition_number: 10.0
    gradient_noise: 0.3
  data: null
  batch_size: null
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
  learning_rate: 0.1
  schedule:
    name: constant
  weight_decay: 0.0
  momentum: 0.0
  nesterov: false
compute:
  time_s:
    distribution: lognorm
    s: 0.4
    scale: 0.1
  stragglers:
  - workers:
    - 2
    fraction: null
    name: persistent
    factor: 3.0
network:
  latency_s: 0.01
  jitter_s: null
  bandwidth_bytes_per_s: 100000.0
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
- workers:
  - 1
  fraction: null
  name: crash
  at_s: 1.0
  back_after_s: 0.5
  parameters: kept
restart: null
prices:
  worker_per_hour: 2.5
  sent_per_gb: 0.0
  between_regions_per_gb: null
  currency: ''
watts: null
topology:
  name: complete
  mixing: metropolis_hastings
probe:
  every_s: 1.0
  gradient_gap: true
  layers: true
  own_models: false
  own_models_sample: null
dtype: float32
device: cpu
arms:
  push:
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.5
  diloco:
    algorithm:
      name: diloco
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
      fragments: 1
      mix: 0.0
      outer:
        name: sgd
        learning_rate: 0.7
        schedule:
          name: constant
        weight_decay: 0.0
        momentum: 0.0
        nesterov: false
      overlap_steps: 0
