# Two regions with four workers each. The latency is 5 ms within a region and 200 ms between them, which is longer than
# a gradient takes. Look at the timeline and the loss: the ring of `allreduce` pays the long latency four times in every
# step. A ring is a poor choice here: recursive `doubling` pays it once. Push gossip never waits; pull gossip waits for
# every reply. The `_one_region` arms have no long latency. Each arm has a tuned learning rate.
title: Two regions far apart
repeats: 8
until: {time_s: 120}
target: {test_loss: 0.3, hold_probes: 3}
workers: 8
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, partition: {name: dirichlet, alpha: 0.5}}
  batch_size: 2
optimizer: {learning_rate: 0.28}
compute:
  time_s: {distribution: lognorm, s: 0.1, scale: 0.1}
network:
  latency_s: {regions: [[0, 1, 2, 3], [4, 5, 6, 7]], within_s: 0.005, between_s: 0.2}
  bandwidth_bytes_per_s: 1.25e7
  sharing: fair
probe: {every_s: 1.0, train_samples: 100}
arms:
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.3}}
  gosgd_pull: {algorithm: {name: gosgd_pull, pull_probability: 0.3}}
  allreduce: {algorithm: {name: allreduce, collective: ring_events}, optimizer: {learning_rate: 0.56}}
  doubling: {algorithm: {name: allreduce, collective: recursive_doubling}, optimizer: {learning_rate: 0.56}}
  push_one_region: {algorithm: {name: gosgd_push, push_probability: 0.3}, network: {latency_s: 0.005}}
  doubling_one_region:
    algorithm: {name: allreduce, collective: recursive_doubling}
    network: {latency_s: 0.005}
    optimizer: {learning_rate: 0.56}
  no_messages: {algorithm: {name: sgd}, optimizer: {learning_rate: 0.2}}
