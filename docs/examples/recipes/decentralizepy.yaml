# decentralizepy: sacs-epfl/decentralizepy (a5d46be), `tutorial/config.ini` and `run_decentralized.sh`: 80 rounds of
# three steps. Each round starts a new `DataLoader`. The model is their `LeNet`, which has GroupNorm and differs from
# gossim's `lenet`.
workers: 16
until: {steps: 240}
problem:
  model: {name: "decentralizepy.datasets.CIFAR10:LeNet"}
  data:
    name: cifar10
    augment: {}
    standardize: {mean: [0.5, 0.5, 0.5], std: [0.5, 0.5, 0.5]}
    partition: disjoint
  batch_size: 8
  reshuffle_every: 3
optimizer: {learning_rate: 0.01}
topology:
  name: edge_list
  mixing: metropolis_hastings
  edges: [[0, 12], [0, 14], [0, 15], [1, 3], [1, 6], [1, 8], [2, 5], [2, 9], [2, 10], [3, 9], [3, 11],
          [4, 9], [4, 12], [4, 13], [5, 6], [5, 7], [6, 7], [7, 14], [8, 13], [8, 14], [10, 11],
          [10, 13], [11, 15], [12, 15]]
arms:
  dpsgd: {algorithm: {name: dpsgd, order: adapt_then_combine, local_steps: 3}}

# The recipe says nothing about time. Replace this cluster by yours.
compute: {time_s: 0.1}
network: {latency_s: 1 ms, bandwidth_bytes_per_s: 1 Gbit/s, sharing: fair}
probe: {every_s: 600}
