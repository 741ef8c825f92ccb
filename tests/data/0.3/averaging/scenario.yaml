schema_version: 1
title: Plain averaging on a ring
seed: 0
repeats: 1
target: null
unused: refuse
until:
  time_s: 5.0
  gradient_steps: null
  epochs: null
  cost: null
  energy_kwh: null
workers: 4
problem:
  model:
    name: average
    dim: 1
    values:
    - 1.0
    - 2.0
    - 4.0
    - 9.0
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
optimizer: null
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
  places: null
trace: null
times_of: null
faults: []
byzantine: []
restart: null
prices: null
watts: null
topology:
  name: ring
  mixing: metropolis_hastings
probe:
  every_s: 1.0
  gradient_gap: false
  layers: false
  own_models: false
  own_models_sample: null
  pairwise: true
  modes: true
  running_average: null
save_models: none
dtype: float64
device: cpu
arms:
  rounds:
    algorithm:
      name: dpsgd
      compression:
        name: none
      timeout_s: null
      local_steps: 1
      order: combine_then_adapt
      aggregate:
        name: mean
