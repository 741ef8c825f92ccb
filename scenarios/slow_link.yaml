# Eight equally fast workers, one of which has a slow uplink. Sending its 38 kB of parameters takes 0.1 s, as long as a
# gradient, and its other messages queue meanwhile. Look at the timeline: the ring of `allreduce` sends 1.75 vectors per
# step through this link, and all workers wait. A ring is a poor choice here: `allreduce_tree` sends one vector, partly
# during the backward pass. Gossip hardly notices the link, but needs more steps. The `_fast_link` arms have no slow
# link, and keep the learning rates that were tuned with it.
title: One worker with a slow uplink
repeats: 10
until: {time_s: 60}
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
  latency_s: 0.002
  bandwidth_bytes_per_s: {up: [1.25e7, 1.25e7, 1.25e7, 3.8e5, 1.25e7, 1.25e7, 1.25e7, 1.25e7], down: 1.25e7}
  sharing: fair
probe: {every_s: 1.0}
arms:
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.3}}
  gosgd_pull: {algorithm: {name: gosgd_pull, pull_probability: 0.3}}
  allreduce: {algorithm: {name: allreduce, collective: ring_events}, optimizer: {learning_rate: 0.56}}
  allreduce_tree: {algorithm: {name: allreduce, collective: tree, buckets: 4}, optimizer: {learning_rate: 0.56}}
  push_fast_link: {algorithm: {name: gosgd_push, push_probability: 0.3}, network: {bandwidth_bytes_per_s: 1.25e7}}
  ring_fast_link:
    algorithm: {name: allreduce, collective: ring_events}
    network: {bandwidth_bytes_per_s: 1.25e7}
    optimizer: {learning_rate: 0.56}
  no_messages: {algorithm: {name: sgd}, optimizer: {learning_rate: 0.2}}
