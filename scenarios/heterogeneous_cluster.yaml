# There is no single straggler, but each worker has a different speed, drawn once. Look at the timeline: `allreduce`
# runs at the pace of the slowest of eight workers, and with two backup workers at the pace of the third slowest. The
# loss curves show the cost of dropping two gradients per round.
title: Eight workers of different speeds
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
  time_s: {distribution: shifted_exponential, shift_s: 0.08, rate_per_s: 50}
  stragglers: [{name: heterogeneous, factor: {distribution: lognorm, s: 0.5, scale: 1.0}}]
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 1.25e8
  sharing: fair
probe: {every_s: 0.5}
arms:
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.05}}
  allreduce: {algorithm: {name: allreduce, collective: ring}}
  backup_2: {algorithm: {name: allreduce, collective: ring, backup: 2}}
