schema_version: 1
title: ''
seed: 0
repeats: 1
target:
  train_loss: 0.1
  test_loss: null
  test_accuracy: null
unused: refuse
until:
  time_s: 4.0
  steps: null
  gradient_steps: null
  epochs: null
  cost: null
  energy_kwh: null
workers: 4
problem:
  model:
    name: quadratic
    dim: 2
    condition_number: 10.0
    gradient_noise: 1.0
    spectrum: null
    hessian: null
    optimum: null
    start: null
    gradient_norm: false
  data: null
  batch_size: null
  sampling: with_replacement
  reshuffle_every: null
  evaluate:
    train_samples: null
    test_samples: null
    validation_samples: null
  weighting: equal
  loss: null
  l2: 0.0
  metrics: null
  autocast: null
  start_from: null
  start: shared
optimizer:
  name: sgd
  learning_rate: 0.1
  schedule:
    name: constant
  weight_decay: 0.0
  clip_norm: null
  accumulate: 1
  groups: []
  momentum: 0.0
  nesterov: false
compute:
  time_s: 0.1
  stragglers: []
network:
  latency_s: 0.2
  jitter_s: null
  bandwidth_bytes_per_s: null
  efficiency: 1.0
  sharing: null
  message_overhead_s: 0.0
  after_idle_s: 0.0
  message_bytes: null
  loss: null
  partitions: []
  resend: false
  resend_timeout_s: 0.2
  noise: 0.0
  places: null
  tcp_window_bytes: null
trace: null
times_of: null
faults: []
byzantine: []
restart: null
prices: null
watts: null
topology:
  name: complete
  mixing: metropolis_hastings
probe:
  every_s: 2.0
  gradient_gap: false
  suboptimality: false
  layers: false
  own_models: false
  own_models_sample: null
  pairwise: false
  modes: false
  running_average: null
  values: false
  measures: []
save_models: none
dtype: float64
device: auto
arms:
  dpsgd:
    algorithm:
      name: dpsgd
      order: combine_then_adapt
      local_steps: 1
      compression:
        name: none
      aggregate:
        name: mean
      timeout_s: null
  no_communication:
    algorithm:
      name: sgd
    optimizer:
      learning_rate: 0.05
  one_worker:
    algorithm:
      name: sgd
    workers: 1
    optimizer:
      learning_rate: 0.05
  sync_best:
    algorithm:
      name: allreduce
      collective:
        name: direct
        events: false
        barrier: true
      timeout_s: null
      backup: 0
      buckets: null
      backward_share: 0.67
      reduction_s_per_byte: 0.0
      compression:
        name: none
      error_feedback: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 0.14
  sync_accumulate:
    algorithm:
      name: allreduce
      collective:
        name: direct
        events: false
        barrier: true
      timeout_s: null
      backup: 0
      buckets: null
      backward_share: 0.67
      reduction_s_per_byte: 0.0
      compression:
        name: none
      error_feedback: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 0.14
      accumulate: 4
