# Every worker is usually fast, but occasionally six times slower for half a second. Look at the timeline of
# `allreduce`: more than half of the time, some worker is slow and all others wait for it. `backup: 1` avoids most of
# the waiting. Under gossip, no worker waits, but on these non-IID data it needs more steps. The `_steady` arms have no
# slowdowns. Each arm has a tuned learning rate.
title: Workers that are slow now and then
repeats: 10
until: {time_s: 60}
target: {test_loss: 0.3}
workers: 8
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, partition: {name: dirichlet, alpha: 0.5}}
  batch_size: 2
optimizer: {learning_rate: 0.56}
compute:
  time_s: {distribution: lognorm, s: 0.1, scale: 0.1}
  stragglers: [{name: bursty, mean_between_s: 4.5, mean_length_s: 0.5, factor: 6}]
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 1.25e8
  sharing: fair
probe: {every_s: 1.0}
arms:
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 1}}
  allreduce: {algorithm: {name: allreduce, collective: direct}}
  backup_1: {algorithm: {name: allreduce, collective: direct, backup: 1, stop: false}}
  push_steady:
    algorithm: {name: gosgd_push, push_probability: 1}
    compute: {stragglers: []}
    optimizer: {learning_rate: 0.4}
  allreduce_steady: {algorithm: {name: allreduce, collective: direct}, compute: {stragglers: []}}
  no_messages: {algorithm: {name: sgd}, optimizer: {learning_rate: 0.2}}
