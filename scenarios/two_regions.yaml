# Two regions with four workers each. The latency is 5 ms within a region and 200 ms between them, which is longer than
# a gradient takes. Look at the timeline and the loss: the ring of `allreduce` pays the long latency four times in every
# step. Push gossip never waits; pull gossip waits for every reply.
title: Two regions far apart
repeats: 3
until: {time_s: 40}
target: {test_loss: 0.25}
workers: 8
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, partition: iid}
  batch_size: 20
optimizer: {learning_rate: 0.6}
compute:
  time_s: {distribution: lognorm, s: 0.1, scale: 0.1}
network:
  latency_s: {regions: [[0, 1, 2, 3], [4, 5, 6, 7]], within_s: 0.005, between_s: 0.2}
  bandwidth_bytes_per_s: 1.25e7
  sharing: fair
probe: {every_s: 0.5}
arms:
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.05}}
  gosgd_pull: {algorithm: {name: gosgd_pull, pull_probability: 0.05}}
  allreduce: {algorithm: {name: allreduce, collective: ring_events}}
