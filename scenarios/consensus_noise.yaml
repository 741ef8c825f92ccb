# There are no data and no loss: every step adds noise, x <- x - 0.1 z, and averaging keeps the workers together.
# Look at the consensus distance: it levels off where averaging removes as much as the steps add, so more communication
# lowers it. `every_10` and `every_100` send as many bytes as gossip with p = 0.175 and 0.0175, because a ring
# all-reduce sends 1.75 vectors per worker. Their workers drift apart between averages, and are equal after each.
# Steps take nearly equal times, so that no arm waits. The run ends in the middle of both periods.
title: How well gossip and periodic averaging keep noisy workers together
repeats: 5
until: {time_s: 54.56}
workers: 8
problem:
  model: {name: noise, dim: 1000}
optimizer: {learning_rate: 0.1}
compute:
  time_s: {distribution: lognorm, s: 0.001, scale: 0.1}
network:
  latency_s: 0.0
  bandwidth_bytes_per_s: null
probe: {every_s: 0.1}
arms:
  p_1: {algorithm: {name: gosgd_push, push_probability: 1.0}}
  p_0.175: {algorithm: {name: gosgd_push, push_probability: 0.175}}
  every_10: {algorithm: {name: local_sgd, period: 10}}
  p_0.0175: {algorithm: {name: gosgd_push, push_probability: 0.0175}}
  every_100: {algorithm: {name: local_sgd, period: 100}}
