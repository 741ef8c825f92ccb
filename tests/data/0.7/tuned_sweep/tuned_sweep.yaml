# The request of a tuned sweep, which gossim tune has written.
metric: null
scenario:
  workers: 2
  until:
    steps: 30
  problem:
    model:
      name: mlp
      hidden:
      - 2
    data:
      name: stored_problem:data
    batch_size: 8
  optimizer:
    learning_rate: 0.5
  probe:
    values: false
    every_s: 1.0
  arms:
    dpsgd:
      algorithm:
        name: dpsgd
  sweep:
    workers:
    - 3
