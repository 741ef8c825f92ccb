# From 20 s to 40 s, the network is split into two halves, and each worker has the images of only about two digits.
# Look at the consensus distance. All-reduce stands still: a real system can let a majority continue, but two equal
# halves have none. Under gossip, the halves drift apart, and agree again afterwards. Pull keeps the total mixing weight
# Σα at 1, because a lost request carries no weight. Push loses nearly all of it, yet trains well, because only the
# ratios of the weights matter. Of the learning rates 0.5, 1, 2, 4 and 8, each arm has the one with the lowest final
# test loss on three separate seeds.
title: In a partition, all-reduce stops; gossip continues, disagrees, and agrees again
repeats: 5
until: {time_s: 60}
workers: 8
problem:
  model: logistic
  data: {name: digits, partition: {name: shards, per_worker: 2}}
  batch_size: 8
optimizer: {learning_rate: 2}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: null
  partitions: [{from_s: 20, until_s: 40, groups: [[0, 1, 2, 3], [4, 5, 6, 7]]}]
probe: {every_s: 0.5, pairwise: true}
arms:
  pull: {algorithm: {name: gosgd_pull, pull_probability: 0.5, timeout_s: 0.03}}
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
  push_detecting: {algorithm: {name: gosgd_push, push_probability: 0.5}, heartbeat_timeout_s: 1}
  allreduce: {algorithm: {name: allreduce, collective: {name: direct, events: true}}, optimizer: {learning_rate: 4}}
