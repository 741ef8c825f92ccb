# Four algorithms on two graphs and two partitions, for `gossim tune`.
workers: 8
repeats: 5
until: {time_s: 30}
target: {test_accuracy: 0.85, hold_probes: 2}
problem:
  model: {name: mlp, hidden: [32]}
  data: {name: digits, validation: 0.2, partition: {name: dirichlet, alpha: 1, least: 10}}
  batch_size: 8
optimizer: {learning_rate: 0.2}
compute: {time_s: {distribution: lognorm, s: 0.25, scale: 0.1}}
network: {latency_s: 20ms, bandwidth_bytes_per_s: 1MB/s, sharing: fair}
probe: {every_s: 0.5}
arms:
  D-PSGD: {algorithm: dpsgd}
  GoSGD: {algorithm: {name: gosgd_push, push_probability: 0.5}}
  local SGD: {algorithm: {name: local_sgd, period: 4}}
  all-reduce: {algorithm: {name: allreduce, collective: direct}}
sweep:
  topology: [ring, hypercube]
  problem.data.partition.alpha: [1, 0.1]
