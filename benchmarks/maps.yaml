# The problem of the published maps, which maps.py runs. Every digit is shifted by up to a pixel, also for validation and
# testing, so that one minibatch is far from enough and workers gain by communicating.
title: Shifted digits to 90% accuracy
seed: 0
until: {time_s: 100}
target: {test_accuracy: 0.9, hold_probes: 3}
workers: 8
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, validation: 0.2, standardize: true, augment: {shift: 1, evaluation: true}}
  batch_size: 32
  evaluate: {train_samples: 16}
optimizer: {learning_rate: 0.25, momentum: 0.9, nesterov: true}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
network: {latency_s: 1 ms, bandwidth_bytes_per_s: 1 Gbit/s, sharing: fair}
probe: {every_s: 0.25}
device: cpu
arms:
  adpsgd: {algorithm: {name: adpsgd}}
