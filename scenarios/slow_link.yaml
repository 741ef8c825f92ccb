# Eight equally fast workers, one of which has a slow uplink. Sending its 38 kB of parameters takes 0.1 s, as long as a
# gradient, and its other messages queue meanwhile. Look at the timeline: the ring of `allreduce` passes all data
# through this link, so all workers wait for it. Under gossip, only the messages of worker 3 are delayed.
title: One worker with a slow uplink
repeats: 3
until: {time_s: 30}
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
  latency_s: 0.002
  bandwidth_bytes_per_s: {up: [1.25e7, 1.25e7, 1.25e7, 3.8e5, 1.25e7, 1.25e7, 1.25e7, 1.25e7], down: 1.25e7}
  sharing: fair
probe: {every_s: 0.5}
arms:
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.05}}
  gosgd_pull: {algorithm: {name: gosgd_pull, pull_probability: 0.05}}
  allreduce: {algorithm: {name: allreduce, collective: ring_events}}
