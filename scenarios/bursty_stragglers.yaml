# Every worker is usually fast, but occasionally six times slower for half a second. Look at the timeline of
# `allreduce`: more than half of the time, some worker is slow and all others wait for it. Under gossip, a slowdown
# delays only the affected worker. The loss curves show that `backup: 1` avoids most of the waiting at little cost.
title: Workers that are slow now and then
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
  stragglers: [{name: bursty, mean_between_s: 4.5, mean_length_s: 0.5, factor: 6}]
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 1.25e8
  sharing: fair
probe: {every_s: 0.5}
arms:
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.05}}
  allreduce: {algorithm: {name: allreduce, collective: ring}}
  backup_1: {algorithm: {name: allreduce, collective: ring, backup: 1}}
