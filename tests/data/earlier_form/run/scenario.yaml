schema_version: 1
title: Gossip against synchronous SGD when one of eight workers is slow
seed: 0
repeats: 1
target:
  train_loss: null
  test_loss: 0.25
  test_accuracy: null
unused: refuse
until:
  time_s: 20.0
  gradient_steps: null
  epochs: null
workers: 8
problem:
  model:
    name: logistic
  data:
    name: digits
    partition:
      name: iid
  batch_size: 20
  sampling: with_replacement
  evaluate:
    train_samples: null
    test_samples: null
  weighting: equal
  loss: null
  metrics: null
optimizer:
  name: sgd
  learning_rate: 0.6
  schedule:
    name: constant
  weight_decay: 0.0
  momentum: 0.0
  nesterov: false
compute:
  time_s: 2.0
  stragglers:
  - workers:
    - 7
    fraction: null
    name: persistent
    factor: 5.0
network:
  latency_s: 0.005
  jitter_s: null
  bandwidth_bytes_per_s: 125000000.0
  efficiency: 1.0
  sharing: fair
  message_overhead_s: 0.0
  after_idle_s: 0.0
  message_bytes: null
  loss: null
  partitions: []
  resend: false
  resend_timeout_s: 0.2
trace: null
faults: []
topology:
  name: complete
  mixing: metropolis_hastings
probe:
  every_s: 5.0
  gradient_gap: false
  layers: false
dtype: float32
device: auto
arms:
  gosgd_push:
    algorithm:
      name: gosgd_push
      compression:
        name: none
      push_probability: 0.05
  gosgd_pull:
    algorithm:
      name: gosgd_pull
      compression:
        name: none
      pull_probability: 0.05
      timeout_s: null
  allreduce:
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
      learning_rate: 1.2
  sgd:
    algorithm:
      name: sgd
    workers: 1
    compute:
      stragglers:
      - workers: []
        fraction: null
        name: persistent
        factor: 5.0
