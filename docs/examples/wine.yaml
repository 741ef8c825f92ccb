# Four workers with non-IID data train the model of wine.py. Run wines.py first. The metrics become the columns
# test_accuracy and test_f1.
title: Wine classification with gossip
repeats: 3
until: {time_s: 30}
target: {test_f1: 0.95}
workers: 4
problem:
  model: {name: "wine:model", width: 8}
  data: {name: npz, file: wines.npz, partition: {name: shards, per_worker: 2}}
  loss: wine:smoothed
  metrics: [accuracy, {name: "wine:f1", better: higher}]
  batch_size: 8
  sampling: shuffled
optimizer: {learning_rate: 0.1}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
  stragglers: [{workers: [3], factor: 5}]
network: {latency_s: 0.005, bandwidth_bytes_per_s: 1.25e7, sharing: fair}
probe: {every_s: 1.0}
arms:
  allreduce: {algorithm: {name: allreduce}}
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.2}}
