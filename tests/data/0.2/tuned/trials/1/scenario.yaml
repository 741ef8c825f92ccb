schema_version: 1
title: A learning rate that was tuned
seed: 1
repeats: 1
target: null
unused: refuse
until:
  time_s: 2.0
  gradient_steps: null
  epochs: null
  cost: null
  energy_kwh: null
workers: 2
problem:
  model:
    name: quadratic
    dim: 3
    condition_number: 10.0
    gradient_noise: 0.0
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
restart: null
prices: null
watts: null
topology:
  name: complete
  mixing: metropolis_hastings
probe:
  every_s: 1.0
  gradient_gap: false
  layers: false
  own_models: false
  own_models_sample: null
dtype: float32
device: cpu
arms:
  push (learning_rate=0.1):
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.5
  push (learning_rate=0.2):
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.5
    optimizer:
      learning_rate: 0.2
