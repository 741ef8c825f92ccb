# Federated averaging on non-IID data, with `iid` as the control. In `shards`, the samples are sorted by label and each
# worker gets two shards of equal size, as in the FedAvg paper (arXiv:1602.05629). Partitions drawn from Dirichlet(0.3)
# also differ in size, so workers can be weighted equally (`dirichlet_equal`) or by their number of samples
# (`dirichlet_by_samples`, as in FedAvg). Only the latter minimises the mean loss over all samples. Look at the figures
# `metrics` and `time_shares`. Each arm has a tuned learning rate.
title: Federated averaging on unevenly split digits
repeats: 8
until: {time_s: 90}
target: {test_accuracy: 0.9}
workers: 10
problem:
  model: {name: mlp, hidden: [32]}
  data: {name: digits, partition: iid}
  batch_size: 10
  sampling: shuffled
optimizer: {learning_rate: 0.4}
compute: {time_s: {distribution: lognorm, s: 0.25, scale: 0.1}}
network: {latency_s: 0.05, bandwidth_bytes_per_s: 1.0e6, sharing: fair}
probe: {every_s: 1.0, thin_after: 24}
arms:
  iid:
    algorithm: {name: local_sgd, period: 20}
  shards:
    algorithm: {name: local_sgd, period: 20}
    problem: {data: {partition: {name: shards, per_worker: 2}}}
    optimizer: {learning_rate: 0.56}
  dirichlet_equal:
    algorithm: {name: local_sgd, period: 20}
    problem: {data: {partition: {name: dirichlet, alpha: 0.3}}}
    optimizer: {learning_rate: 0.56}
  dirichlet_by_samples:
    algorithm: {name: local_sgd, period: 20}
    problem: {weighting: samples, data: {partition: {name: dirichlet, alpha: 0.3}}}
