schema_version: 1
title: A comparison with its controls
seed: 2
repeats: 3
target:
  train_loss: 0.5
  test_loss: null
  test_accuracy: null
unused: refuse
until:
  time_s: 3.0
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
  metrics: null
  autocast: null
  start_from: null
  start: shared
optimizer:
  name: sgd
  learning_rate: 0.05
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
  stragglers:
  - workers: null
    fraction: null
    name: random_slowdown
    probability: 0.3333333333333333
    factor: 3.0
network:
  latency_s: 0.01
  jitter_s: null
  bandwidth_bytes_per_s: 1000.0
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
byzantine: []
restart: null
prices: null
watts: null
topology:
  name: complete
  mixing: metropolis_hastings
probe:
  every_s: 0.5
  gradient_gap: false
  layers: false
  own_models: false
  own_models_sample: null
  pairwise: false
  modes: false
  running_average: null
save_models: none
dtype: float32
device: cpu
arms:
  no_communication (no_communication.optimizer.learning_rate=0.1):
    algorithm:
      name: sgd
    optimizer:
      learning_rate: 0.1
  one_worker (one_worker.optimizer.learning_rate=0.1):
    algorithm:
      name: sgd
    workers: 1
    optimizer:
      learning_rate: 0.1
  sync_best (sync_best.optimizer.learning_rate=0.1):
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: direct
        events: false
        barrier: true
      timeout_s: null
      buckets: 4
      backward_share: 0.67
      error_feedback: 0.0
      backup: 0
      reduction_s_per_byte: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 0.1
  sync_best (sync_best.optimizer.learning_rate=0.14):
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: direct
        events: false
        barrier: true
      timeout_s: null
      buckets: 4
      backward_share: 0.67
      error_feedback: 0.0
      backup: 0
      reduction_s_per_byte: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 0.14
  sync_backup (sync_backup.optimizer.learning_rate=0.14):
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: direct
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      backup: 1
      reduction_s_per_byte: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 0.14
  push_2 (push_2.optimizer.learning_rate=0.1):
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.5
    optimizer:
      learning_rate: 0.1
  push_10 (push_10.optimizer.learning_rate=0.1):
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.1
    optimizer:
      learning_rate: 0.1
  pairwise (pairwise.optimizer.learning_rate=0.1):
    algorithm:
      name: adpsgd
      compression:
        name: none
      local_steps: 1
      timeout_s: null
    optimizer:
      learning_rate: 0.1
  local_2 (local_2.optimizer.learning_rate=0.1):
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: direct
        events: false
        barrier: true
      timeout_s: null
      buckets: 4
      backward_share: 0.67
      error_feedback: 0.0
      period: 2
      reset_optimizer: false
      proximal_mu: 0.0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 0.1
  local_8 (local_8.optimizer.learning_rate=0.1):
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: direct
        events: false
        barrier: true
      timeout_s: null
      buckets: 4
      backward_share: 0.67
      error_feedback: 0.0
      period: 8
      reset_optimizer: false
      proximal_mu: 0.0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 0.1
  local_32 (local_32.optimizer.learning_rate=0.1):
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: direct
        events: false
        barrier: true
      timeout_s: null
      buckets: 4
      backward_share: 0.67
      error_feedback: 0.0
      period: 32
      reset_optimizer: false
      proximal_mu: 0.0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 0.1
