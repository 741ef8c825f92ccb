schema_version: 1
title: Which algorithm for this cluster?
seed: 3
repeats: 2
target: null
unused: refuse
until:
  time_s: null
  gradient_steps: 16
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
restart: null
prices: null
watts: null
topology:
  name: complete
  mixing: metropolis_hastings
probe:
  every_s: 0.1
  gradient_gap: false
  layers: false
  own_models: false
  own_models_sample: null
dtype: float32
device: auto
arms:
  rate 0.0003:
    algorithm:
      name: allreduce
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
      backup: 0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 0.0003
  rate 0.001:
    algorithm:
      name: allreduce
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
      backup: 0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 0.001
  rate 0.003:
    algorithm:
      name: allreduce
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
      backup: 0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 0.003
  rate 0.01:
    algorithm:
      name: allreduce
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
      backup: 0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 0.01
  rate 0.03:
    algorithm:
      name: allreduce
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
      backup: 0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 0.03
  rate 0.1:
    algorithm:
      name: allreduce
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
      backup: 0
      reduction_s_per_byte: 0.0
  rate 0.3:
    algorithm:
      name: allreduce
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
      backup: 0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 0.3
  rate 1:
    algorithm:
      name: allreduce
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
      backup: 0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 1.0
  rate 3:
    algorithm:
      name: allreduce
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
      backup: 0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 3.0
