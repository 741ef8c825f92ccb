# From 20 s to 40 s, the network is split into two halves, and each worker has the images of only about two digits. Look
# at the consensus distance. All-reduce keeps its workers equal, but stands still. Under gossip, each half continues on
# its own data, so the halves drift apart, and they agree again soon after the partition. A real system can let a
# majority of its workers continue, but two equal halves have no majority.
#
# Look also at the total mixing weight Σα. Pull keeps it at 1, because a lost request carries no weight. Push loses
# nearly all of it, yet trains well, because only the ratios of the weights matter. With a failure detector, push stops
# sending across the partition after one second, and loses no more. Of the learning rates 0.5, 1, 2, 4 and 8, each arm
# has the one with the lowest final test loss on three separate seeds.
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
