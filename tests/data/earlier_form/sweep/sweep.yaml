title: Gossip against synchronous SGD when one of eight workers is slow
seed: 0
repeats: 1
until:
  time_s: 20
target:
  test_loss: 0.25
workers: 8
problem:
  model:
    name: logistic
  data:
    name: digits
    partition: iid
  batch_size: 20
optimizer:
  learning_rate: 0.6
compute:
  time_s: 2
  stragglers:
  - workers:
    - 7
    factor: 5
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 125000000.0
  sharing: fair
probe:
  every_s: 5
device: auto
arms:
  gosgd_push:
    algorithm:
      name: gosgd_push
      push_probability: 0.05
  gosgd_pull:
    algorithm:
      name: gosgd_pull
      pull_probability: 0.05
  allreduce:
    algorithm:
      name: allreduce
      collective: ring
    optimizer:
      learning_rate: 1.2
  sgd:
    algorithm:
      name: sgd
    workers: 1
sweep:
  network.latency_s:
  - 0.01
  - 0.1
