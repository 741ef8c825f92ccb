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
byzantine: []
restart: null
prices: null
watts: null
topology:
  name: complete
  mixing: metropolis_hastings
probe:
  every_s: 0.18
  gradient_gap: false
  layers: false
  own_models: false
  own_models_sample: null
  pairwise: false
  modes: false
  running_average: null
save_models: none
dtype: float32
device: auto
arms:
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
      aggregate:
        name: mean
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
      aggregate:
        name: mean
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
      aggregate:
        name: mean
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
      aggregate:
        name: mean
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
      aggregate:
        name: mean
    optimizer:
      learning_rate: 6.0
  ddp (learning_rate=0.38):
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      backup: 0
      reduction_s_per_byte: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 0.38
  ddp (learning_rate=0.75):
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      backup: 0
      reduction_s_per_byte: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 0.75
  ddp (learning_rate=1.5):
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      backup: 0
      reduction_s_per_byte: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 1.5
  ddp (learning_rate=3.0):
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      backup: 0
      reduction_s_per_byte: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 3.0
  ddp (learning_rate=6.0):
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      backup: 0
      reduction_s_per_byte: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 6.0
  alone (learning_rate=0.38):
    algorithm:
      name: sgd
    until:
      time_s: 24.0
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
    probe:
      every_s: 0.24
  alone (learning_rate=0.75):
    algorithm:
      name: sgd
    until:
      time_s: 24.0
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
    probe:
      every_s: 0.24
  alone (learning_rate=1.5):
    algorithm:
      name: sgd
    until:
      time_s: 24.0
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
    probe:
      every_s: 0.24
  alone (learning_rate=3.0):
    algorithm:
      name: sgd
    until:
      time_s: 24.0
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
    probe:
      every_s: 0.24
  alone (learning_rate=6.0):
    algorithm:
      name: sgd
    until:
      time_s: 24.0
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
    probe:
      every_s: 0.24
  accumulate_4 (learning_rate=0.38):
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      backup: 0
      reduction_s_per_byte: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 0.38
      accumulate: 4
  accumulate_4 (learning_rate=0.75):
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      backup: 0
      reduction_s_per_byte: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 0.75
      accumulate: 4
  accumulate_4 (learning_rate=1.5):
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      backup: 0
      reduction_s_per_byte: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 1.5
      accumulate: 4
  accumulate_4 (learning_rate=3.0):
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      backup: 0
      reduction_s_per_byte: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 3.0
      accumulate: 4
  accumulate_4 (learning_rate=6.0):
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      backup: 0
      reduction_s_per_byte: 0.0
      aggregate:
        name: mean
    optimizer:
      learning_rate: 6.0
      accumulate: 4
  local_4 (learning_rate=0.38):
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 4
      reset_optimizer: false
      proximal_mu: 0.0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 0.38
  local_4 (learning_rate=0.75):
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 4
      reset_optimizer: false
      proximal_mu: 0.0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 0.75
  local_4 (learning_rate=1.5):
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 4
      reset_optimizer: false
      proximal_mu: 0.0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 1.5
  local_4 (learning_rate=3.0):
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 4
      reset_optimizer: false
      proximal_mu: 0.0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 3.0
  local_4 (learning_rate=6.0):
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 4
      reset_optimizer: false
      proximal_mu: 0.0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 6.0
  local_16 (learning_rate=0.38):
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 16
      reset_optimizer: false
      proximal_mu: 0.0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 0.38
  local_16 (learning_rate=0.75):
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 16
      reset_optimizer: false
      proximal_mu: 0.0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 0.75
  local_16 (learning_rate=1.5):
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 16
      reset_optimizer: false
      proximal_mu: 0.0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 1.5
  local_16 (learning_rate=3.0):
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 16
      reset_optimizer: false
      proximal_mu: 0.0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 3.0
  local_16 (learning_rate=6.0):
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 16
      reset_optimizer: false
      proximal_mu: 0.0
      reduction_s_per_byte: 0.0
    optimizer:
      learning_rate: 6.0
  diloco (learning_rate=0.38):
    algorithm:
      name: diloco
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 16
      fragments: 1
      mix: 0.0
      outer:
        name: sgd
        learning_rate: 0.7
        schedule:
          name: constant
        weight_decay: 0.0
        clip_norm: null
        accumulate: 1
        groups: []
        momentum: 0.9
        nesterov: true
      overlap_steps: 0
      extra_first_steps: 0
    optimizer:
      learning_rate: 0.38
  diloco (learning_rate=0.75):
    algorithm:
      name: diloco
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 16
      fragments: 1
      mix: 0.0
      outer:
        name: sgd
        learning_rate: 0.7
        schedule:
          name: constant
        weight_decay: 0.0
        clip_norm: null
        accumulate: 1
        groups: []
        momentum: 0.9
        nesterov: true
      overlap_steps: 0
      extra_first_steps: 0
    optimizer:
      learning_rate: 0.75
  diloco (learning_rate=1.5):
    algorithm:
      name: diloco
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 16
      fragments: 1
      mix: 0.0
      outer:
        name: sgd
        learning_rate: 0.7
        schedule:
          name: constant
        weight_decay: 0.0
        clip_norm: null
        accumulate: 1
        groups: []
        momentum: 0.9
        nesterov: true
      overlap_steps: 0
      extra_first_steps: 0
    optimizer:
      learning_rate: 1.5
  diloco (learning_rate=3.0):
    algorithm:
      name: diloco
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 16
      fragments: 1
      mix: 0.0
      outer:
        name: sgd
        learning_rate: 0.7
        schedule:
          name: constant
        weight_decay: 0.0
        clip_norm: null
        accumulate: 1
        groups: []
        momentum: 0.9
        nesterov: true
      overlap_steps: 0
      extra_first_steps: 0
    optimizer:
      learning_rate: 3.0
  diloco (learning_rate=6.0):
    algorithm:
      name: diloco
      compression:
        name: none
      collective:
        name: recursive_doubling
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      period: 16
      fragments: 1
      mix: 0.0
      outer:
        name: sgd
        learning_rate: 0.7
        schedule:
          name: constant
        weight_decay: 0.0
        clip_norm: null
        accumulate: 1
        groups: []
        momentum: 0.9
        nesterov: true
      overlap_steps: 0
      extra_first_steps: 0
    optimizer:
      learning_rate: 6.0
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
  dpsgd (learning_rate=0.38):
    algorithm:
      name: dpsgd
      compression:
        name: none
      timeout_s: null
      local_steps: 1
      order: combine_then_adapt
      aggregate:
        name: mean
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
      aggregate:
        name: mean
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
      aggregate:
        name: mean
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
      aggregate:
        name: mean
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
      aggregate:
        name: mean
    optimizer:
      learning_rate: 6.0
    topology:
      name: ring
      mixing: metropolis_hastings
  no_communication (learning_rate=0.38):
    algorithm:
      name: sgd
    optimizer:
      learning_rate: 0.38
  no_communication (learning_rate=0.75):
    algorithm:
      name: sgd
    optimizer:
      learning_rate: 0.75
  no_communication (learning_rate=1.5):
    algorithm:
      name: sgd
    optimizer:
      learning_rate: 1.5
  no_communication (learning_rate=3.0):
    algorithm:
      name: sgd
    optimizer:
      learning_rate: 3.0
  no_communication (learning_rate=6.0):
    algorithm:
      name: sgd
    optimizer:
      learning_rate: 6.0
