# There is no single straggler, but each worker has a different speed, drawn once. Look at the timeline: `allreduce`
# runs at the pace of the slowest of eight workers, and with two backup workers at the pace of the third slowest. The
# `_equal` arms have workers of equal speed. All workers sample from all data, so dropping the slow ones loses no data.
# The digits are shifted at random, which makes communication matter. Each arm has a tuned learning rate.
title: Eight workers of different speeds
repeats: 8
until: {time_s: 80}
target: {test_loss: 1.2}
workers: 8
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, partition: iid, standardize: true, augment: {shift: 2, evaluation: true}}
  batch_size: 4
optimizer: {learning_rate: 0.28}
compute:
  time_s: {distribution: shifted_exponential, shift_s: 0.08, rate_per_s: 50}
  stragglers: [{name: heterogeneous, factor: {distribution: lognorm, s: 0.5, scale: 1.0}}]
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 1.25e8
  sharing: fair
probe: {every_s: 2.0}
arms:
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 1}}
  allreduce: {algorithm: {name: allreduce, collective: direct}, optimizer: {learning_rate: 0.4}}
  backup_2: {algorithm: {name: allreduce, collective: direct, backup: 2, stop: false}, optimizer: {learning_rate: 0.4}}
  push_equal:
    algorithm: {name: gosgd_push, push_probability: 1}
    compute: {stragglers: []}
    optimizer: {learning_rate: 0.4}
  allreduce_equal:
    algorithm: {name: allreduce, collective: direct}
    compute: {stragglers: []}
    optimizer: {learning_rate: 0.4}
  no_messages: {algorithm: {name: sgd}, optimizer: {learning_rate: 0.071}}
