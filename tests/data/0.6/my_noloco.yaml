# The two arms give the same results until you change the copy. Tune both before you draw a conclusion.
title: A copy of noloco, and the original
workers: 8
repeats: 3
until: {time_s: 20}
problem:
  model: {name: mlp, hidden: [32]}
  data: {name: digits}
  batch_size: 16
optimizer: {learning_rate: 0.05}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
network: {latency_s: 5 ms, bandwidth_bytes_per_s: 1 Gbit/s, sharing: fair}
probe: {every_s: 1}
arms:
  mine: {algorithm: {name: "my_noloco:NoLoCo", period: 10}}
  noloco: {algorithm: {name: noloco, period: 10}}
