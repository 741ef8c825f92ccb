schema_version: 1
title: Interrupted in the second of three arms
seed: 0
repeats: 1
target: null
unused: refuse
until:
  time_s: null
  gradient_steps: 300
  epochs: null
workers: 2
problem:
  model:
    name: logistic
  data:
    name: mine:data
    partition:
      name: iid
    task: classification
  batch_size: 4
  sampling: with_replacement
  evaluate:
    train_samples: null
    test_samples: null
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
trace: null
faults: []
topology:
  name: complete
  mixing: metropolis_hastings
probe:
  every_s: 10.0
  gradient_gap: false
  layers: false
dtype: float32
device: cpu
arms:
  push:
    algorithm:
      name: gosgd_push
      compression:
        name: none
      push_probability: 0.1
  together:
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
  apart:
    algorithm:
      name: sgd
