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
  every_s: 0.12
  gradient_gap: false
  layers: false
  own_models: false
  own_models_sample: null
dtype: float32
device: auto
arms:
  allreduce (learning_rate=0.19):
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
      learning_rate: 0.19
  allreduce (learning_rate=0.38):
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
      learning_rate: 0.38
  allreduce (learning_rate=0.75):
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
      learning_rate: 0.75
  allreduce (learning_rate=1.5):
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
      learning_rate: 1.5
  allreduce (learning_rate=3.0):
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
  allreduce (learning_rate=6.0):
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
      learning_rate: 6.0
  allreduce (learning_rate=12.0):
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
      learning_rate: 12.0
  local_4 (learning_rate=0.19):
    algorithm:
      name: local_sgd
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
      period: 4
    optimizer:
      learning_rate: 0.19
  local_4 (learning_rate=0.38):
    algorithm:
      name: local_sgd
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
      period: 4
    optimizer:
      learning_rate: 0.38
  local_4 (learning_rate=0.75):
    algorithm:
      name: local_sgd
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
      period: 4
    optimizer:
      learning_rate: 0.75
  local_4 (learning_rate=1.5):
    algorithm:
      name: local_sgd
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
      period: 4
    optimizer:
      learning_rate: 1.5
  local_4 (learning_rate=3.0):
    algorithm:
      name: local_sgd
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
      period: 4
    optimizer:
      learning_rate: 3.0
  local_4 (learning_rate=6.0):
    algorithm:
      name: local_sgd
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
      period: 4
    optimizer:
      learning_rate: 6.0
  local_4 (learning_rate=12.0):
    algorithm:
      name: local_sgd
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
      period: 4
    optimizer:
      learning_rate: 12.0
  local_16 (learning_rate=0.19):
    algorithm:
      name: local_sgd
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
      period: 16
    optimizer:
      learning_rate: 0.19
  local_16 (learning_rate=0.38):
    algorithm:
      name: local_sgd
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
      period: 16
    optimizer:
      learning_rate: 0.38
  local_16 (learning_rate=0.75):
    algorithm:
      name: local_sgd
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
      period: 16
    optimizer:
      learning_rate: 0.75
  local_16 (learning_rate=1.5):
    algorithm:
      name: local_sgd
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
      period: 16
    optimizer:
      learning_rate: 1.5
  local_16 (learning_rate=3.0):
    algorithm:
      name: local_sgd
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
      period: 16
    optimizer:
      learning_rate: 3.0
  local_16 (learning_rate=6.0):
    algorithm:
      name: local_sgd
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
      period: 16
    optimizer:
      learning_rate: 6.0
  local_16 (learning_rate=12.0):
    algorithm:
      name: local_sgd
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
      period: 16
    optimizer:
      learning_rate: 12.0
  gosgd_push (learning_rate=0.19):
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.1
    optimizer:
      learning_rate: 0.19
  gosgd_push (learning_rate=0.38):
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.1
    optimizer:
      learning_rate: 0.38
  gosgd_push (learning_rate=0.75):
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.1
    optimizer:
      learning_rate: 0.75
  gosgd_push (learning_rate=1.5):
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.1
    optimizer:
      learning_rate: 1.5
  gosgd_push (learning_rate=3.0):
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.1
    optimizer:
      learning_rate: 3.0
  gosgd_push (learning_rate=6.0):
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.1
    optimizer:
      learning_rate: 6.0
  gosgd_push (learning_rate=12.0):
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.1
    optimizer:
      learning_rate: 12.0
  adpsgd (learning_rate=0.19):
    algorithm:
      name: adpsgd
      compression:
        name: none
      local_steps: 1
      timeout_s: null
    optimizer:
      learning_rate: 0.19
  adpsgd (learning_rate=0.38):
    algorithm:
      name: adpsgd
      compression:
        name: none
      local_steps: 1
      timeout_s: null
    optimizer:
      learning_rate: 0.38
  adpsgd (learning_rate=0.75):
    algorithm:
      name: adpsgd
      compression:
        name: none
      local_steps: 1
      timeout_s: null
    optimizer:
      learning_rate: 0.75
  adpsgd (learning_rate=1.5):
    algorithm:
      name: adpsgd
      compression:
        name: none
      local_steps: 1
      timeout_s: null
    optimizer:
      learning_rate: 1.5
  adpsgd (learning_rate=3.0):
    algorithm:
      name: adpsgd
      compression:
        name: none
      local_steps: 1
      timeout_s: null
    optimizer:
      learning_rate: 3.0
  adpsgd (learning_rate=6.0):
    algorithm:
      name: adpsgd
      compression:
        name: none
      local_steps: 1
      timeout_s: null
    optimizer:
      learning_rate: 6.0
  adpsgd (learning_rate=12.0):
    algorithm:
      name: adpsgd
      compression:
        name: none
      local_steps: 1
      timeout_s: null
    optimizer:
      learning_rate: 12.0
  dpsgd (learning_rate=0.19):
    algorithm:
      name: dpsgd
      compression:
        name: none
      timeout_s: null
      local_steps: 1
      order: combine_then_adapt
    optimizer:
      learning_rate: 0.19
    topology:
      name: ring
      mixing: metropolis_hastings
  dpsgd (learning_rate=0.38):
    algorithm:
      name: dpsgd
      compression:
        name: none
      timeout_s: null
      local_steps: 1
      order: combine_then_adapt
    optimizer:
      learning_rate: 0.38
    topology:
      name: ring
      mixing: metropolis_hastings
  dpsgd (learning_rate=0.75):
    algorithm:
      name: dpsgd
      compression:
        name: none
      timeout_s: null
      local_steps: 1
      order: combine_then_adapt
    optimizer:
      learning_rate: 0.75
    topology:
      name: ring
      mixing: metropolis_hastings
  dpsgd (learning_rate=1.5):
    algorithm:
      name: dpsgd
      compression:
        name: none
      timeout_s: null
      local_steps: 1
      order: combine_then_adapt
    optimizer:
      learning_rate: 1.5
    topology:
      name: ring
      mixing: metropolis_hastings
  dpsgd (learning_rate=3.0):
    algorithm:
      name: dpsgd
      compression:
        name: none
      timeout_s: null
      local_steps: 1
      order: combine_then_adapt
    optimizer:
      learning_rate: 3.0
    topology:
      name: ring
      mixing: metropolis_hastings
  dpsgd (learning_rate=6.0):
    algorithm:
      name: dpsgd
      compression:
        name: none
      timeout_s: null
      local_steps: 1
      order: combine_then_adapt
    optimizer:
      learning_rate: 6.0
    topology:
      name: ring
      mixing: metropolis_hastings
  dpsgd (learning_rate=12.0):
    algorithm:
      name: dpsgd
      compression:
        name: none
      timeout_s: null
      local_steps: 1
      order: combine_then_adapt
    optimizer:
      learning_rate: 12.0
    topology:
      name: ring
      mixing: metropolis_hastings
  alone (learning_rate=0.19):
    algorithm:
      name: sgd
    workers: 1
    optimizer:
      learning_rate: 0.19
    compute:
      stragglers:
      - workers:
        - 0
        fraction: null
        name: persistent
        factor: 1.0
      - workers: []
        fraction: null
        name: persistent
        factor: 1.0
  alone (learning_rate=0.38):
    algorithm:
      name: sgd
    workers: 1
    optimizer:
      learning_rate: 0.38
    compute:
      stragglers:
      - workers:
        - 0
        fraction: null
        name: persistent
        factor: 1.0
      - workers: []
        fraction: null
        name: persistent
        factor: 1.0
  alone (learning_rate=0.75):
    algorithm:
      name: sgd
    workers: 1
    optimizer:
      learning_rate: 0.75
    compute:
      stragglers:
      - workers:
        - 0
        fraction: null
        name: persistent
        factor: 1.0
      - workers: []
        fraction: null
        name: persistent
        factor: 1.0
  alone (learning_rate=1.5):
    algorithm:
      name: sgd
    workers: 1
    optimizer:
      learning_rate: 1.5
    compute:
      stragglers:
      - workers:
        - 0
        fraction: null
        name: persistent
        factor: 1.0
      - workers: []
        fraction: null
        name: persistent
        factor: 1.0
  alone (learning_rate=3.0):
    algorithm:
      name: sgd
    workers: 1
    optimizer:
      learning_rate: 3.0
    compute:
      stragglers:
      - workers:
        - 0
        fraction: null
        name: persistent
        factor: 1.0
      - workers: []
        fraction: null
        name: persistent
        factor: 1.0
  alone (learning_rate=6.0):
    algorithm:
      name: sgd
    workers: 1
    optimizer:
      learning_rate: 6.0
    compute:
      stragglers:
      - workers:
        - 0
        fraction: null
        name: persistent
        factor: 1.0
      - workers: []
        fraction: null
        name: persistent
        factor: 1.0
  alone (learning_rate=12.0):
    algorithm:
      name: sgd
    workers: 1
    optimizer:
      learning_rate: 12.0
    compute:
      stragglers:
      - workers:
        - 0
        fraction: null
        name: persistent
        factor: 1.0
      - workers: []
        fraction: null
        name: persistent
        factor: 1.0
