schema_version: 1
title: A run that saved its models
seed: 0
repeats: 1
target: null
unused: refuse
until:
  time_s: null
  gradient_steps: 40
  epochs: null
  cost: null
  energy_kwh: null
workers: 2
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
  time_s: 0.1
  stragglers: []
network:
  latency_s: 0.01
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
  running_average:
    half_life_s: null
save_models: all
dtype: float64
device: cpu
arms:
  push:
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.5
