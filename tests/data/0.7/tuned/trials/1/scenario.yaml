schema_version: 1
title: ''
seed: 1
repeats: 1
target: null
unused: refuse
until:
  time_s: null
  steps: 30
  gradient_steps: null
  epochs: null
  cost: null
  energy_kwh: null
workers: 2
problem:
  model:
    name: mlp
    hidden:
    - 2
    dropout: 0.0
  data:
    name: stored_problem:data
    partition:
      name: iid
    task: classification
  batch_size: 8
  sampling: with_replacement
  reshuffle_every: null
  evaluate:
    train_samples: null
    test_samples: null
    validation_samples: null
  weighting: equal
  loss: null
  step: null
  l2: 0.0
  metrics: null
  autocast: null
  start_from: null
  start: shared
optimizer:
  name: sgd
  learning_rate: 0.5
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
  stragglers: []
network:
  latency_s: 0.0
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
  every_s: 1.0
  gradient_gap: false
  suboptimality: false
  layers: false
  own_models: false
  own_models_sample: null
  final_own_models: true
  pairwise: false
  modes: false
  running_average: null
  values: false
  measures: []
save_models: none
dtype: float32
device: auto
arms:
  dpsgd (learning_rate=0.25):
    algorithm:
      name: dpsgd
      order: combine_then_adapt
      local_steps: 1
      compression:
        name: none
      aggregate:
        name: mean
      timeout_s: null
    optimizer:
      learning_rate: 0.25
  dpsgd (learning_rate=0.35):
    algorithm:
      name: dpsgd
      order: combine_then_adapt
      local_steps: 1
      compression:
        name: none
      aggregate:
        name: mean
      timeout_s: null
    optimizer:
      learning_rate: 0.35
  dpsgd (learning_rate=0.5):
    algorithm:
      name: dpsgd
      order: combine_then_adapt
      local_steps: 1
      compression:
        name: none
      aggregate:
        name: mean
      timeout_s: null
  dpsgd (learning_rate=0.7):
    algorithm:
      name: dpsgd
      order: combine_then_adapt
      local_steps: 1
      compression:
        name: none
      aggregate:
        name: mean
      timeout_s: null
    optimizer:
      learning_rate: 0.7
  dpsgd (learning_rate=1.0):
    algorithm:
      name: dpsgd
      order: combine_then_adapt
      local_steps: 1
      compression:
        name: none
      aggregate:
        name: mean
      timeout_s: null
    optimizer:
      learning_rate: 1.0
