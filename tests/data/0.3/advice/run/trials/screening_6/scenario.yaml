schema_version: 1
title: Which algorithm for this cluster?
seed: 3
repeats: 2
target:
  train_loss: null
  test_loss: null
  test_accuracy: null
  validation_loss: 0.213
unused: refuse
until:
  time_s: 18.0
  gradient_steps: null
  epochs: null
  cost: null
  energy_kwh: null
workers: 2
problem:
  model:
    name: logistic
  data:
    name: toy_data:data
    partition:
      name: iid
    validation: 0.2
    task: classification
  batch_size: 4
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
  every_s: 0.18
  gradient_gap: false
  layers: false
  own_models: false
  own_models_sample: null
  pairwise: false
  modes: false
  running_average: null
save_models: none
dtype: float32
device: auto
arms:
  local_4 (learning_rate=192.0):
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 4
      reset_optimizer: false
      proximal_mu: 0.0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 192.0
  gosgd_push (learning_rate=192.0):
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.1
    optimizer:
      learning_rate: 192.0
