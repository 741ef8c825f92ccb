# Gossip among a million workers. There are no data and no loss: every step adds noise in 16 dimensions. Look at the
# consensus distance: its final value is 13.9, the same as with a thousand workers (`--set workers=1000`), because a
# worker receives p messages per step in both cases. This takes many minutes and gigabytes of memory; see
# docs/findings/gallery.md.
title: A million workers
until: {time_s: 20}
workers: 1000000
problem:
  model: {name: noise, dim: 16}
optimizer: {learning_rate: 1.0}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 1.0}
network:
  latency_s: 0.01
  bandwidth_bytes_per_s: 1.25e6
  sharing: fair
probe: {every_s: 10}
arms:
  gossip: {algorithm: {name: gosgd_push, push_probability: 0.1}}
