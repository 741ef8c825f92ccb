schema_version: 1
title: Which algorithm for this cluster?
seed: 0
repeats: 3
target: null
unused: refuse
until:
  time_s: null
  gradient_steps: 2568
  epochs: null
  cost: null
  energy_kwh: null
workers: 8
problem: null
optimizer: null
compute:
  time_s: 0.1
  stragglers:
  - workers: null
    fraction: null
    name: random_slowdown
    probability: 0.25
    factor: 5.0
network:
  latency_s: 0.0001
  jitter_s: null
  bandwidth_bytes_per_s: 1250000000.0
  efficiency: 1.0
  sharing: fair
  message_overhead_s: 0.0
  after_idle_s: 0.0
  message_bytes: 1000000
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
  every_s: 1000000000.0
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
      aggregate:
        name: mean
    probe:
      every_s: 16.0
  ddp:
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: direct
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
    probe:
      every_s: 16.0
  backup:
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: direct
        events: false
        barrier: true
      timeout_s: null
      buckets: null
      backward_share: 0.67
      error_feedback: 0.0
      backup: 1
      reduction_s_per_byte: 0.0
      aggregate:
        name: mean
    until:
      gradient_steps: 2247
    probe:
      every_s: 13.0
  accumulate_4:
    algorithm:
      name: allreduce
      compression:
        name: none
      collective:
        name: direct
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
    until:
      gradient_steps: 640
    optimizer:
      name: sgd
      learning_rate: 0.1
      schedule:
        name: constant
      weight_decay: 0.0
      clip_norm: null
      accumulate: 4
      groups: []
      momentum: 0.0
      nesterov: false
    probe:
      every_s: 10.0
  local_4:
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: direct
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
    probe:
      every_s: 10.0
  local_16:
    algorithm:
      name: local_sgd
      compression:
        name: none
      collective:
        name: direct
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
    probe:
      every_s: 8.6
  diloco:
    algorithm:
      name: diloco
      compression:
        name: none
      collective:
        name: direct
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
    probe:
      every_s: 8.6
  gosgd_push:
    algorithm:
      name: gosgd_push
      compression:
        name: none
      local_steps: 1
      push_probability: 0.1
    probe:
      every_s: 1.4
  adpsgd:
    algorithm:
      name: adpsgd
      compression:
        name: none
      local_steps: 1
      timeout_s: null
    probe:
      every_s: 1.3
  dpsgd:
    algorithm:
      name: dpsgd
      compression:
        name: none
      timeout_s: null
      local_steps: 1
      order: combine_then_adapt
      aggregate:
        name: mean
    topology:
      name: ring
      mixing: metropolis_hastings
    probe:
      every_s: 1.9
