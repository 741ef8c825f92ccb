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
  no_communication (no_communication.optimizer.learning_rate=0.142857):
    algorithm:
      name: sgd
    optimizer:
      learning_rate: 0.142857
