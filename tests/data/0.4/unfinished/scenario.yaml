schema_version: 1
title: Interrupted in the second of two arms that read values
seed: 0
repeats: 1
target: null
unused: refuse
until:
  time_s: null
  gradient_steps: 12
  epochs: null
  cost: null
  energy_kwh: null
workers: 3
problem:
  model:
    name: quadratic
    dim: 2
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
  noise: 0.0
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
  every_s: 0.25
  gradient_gap: false
  layers: false
  own_models: false
  own_models_sample: null
  pairwise: false
  modes: false
  running_average: null
  values: null
  measures: []
save_models: none
dtype: float64
device: cpu
arms:
  drifting:
    algorithm:
      name: drifting:Drifting
      threshold: 0.15
  trigger:
    algorithm:
      name: event_triggered
      local_steps: 1
      threshold: 0.1
      threshold_decay: 0.0
      consensus_step: 0.15
      send_probability: null
    until:
      gradient_steps: 60
