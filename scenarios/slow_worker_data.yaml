# Five workers have two digits each, and the last is five times slower. Look at two columns of the table: "idle" shows
# who waits, and "share of slow" shows how much the slow worker's gradients count. `allreduce` is fair, but waits.
# `backup`, `gosgd_pull` and `adpsgd` do not wait, but neglect the slow worker's digits. `gosgd_push` is fair without
# waiting, because the slow worker collects the weight α, but it is not fast. `balanced` gives the slow worker a smaller
# batch, so it is both fair and fast. Each arm has the learning rate that was about fastest on eight separate seeds.
title: The slow worker has its own data
repeats: 8
until: {time_s: 100}
target: {test_accuracy: 0.92, hold_probes: 3}
workers: 5
problem:
  model: logistic
  data: {name: digits, validation: 0.2, partition: {name: classes, per_worker: 2}}
  batch_size: 10
optimizer: {learning_rate: 1.6}
compute:
  time_s: {per_sample_s: 0.01}
  stragglers: [{workers: [-1], factor: 5}]
network: {latency_s: 0.005, bandwidth_bytes_per_s: null}
probe: {every_s: 0.25, thin_after: 32}
arms:
  gosgd_pull: {algorithm: {name: gosgd_pull, pull_probability: 0.5}, optimizer: {learning_rate: 3.2}}
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
  adpsgd: {algorithm: {name: adpsgd}}
  allreduce: {algorithm: {name: allreduce, collective: direct}, optimizer: {learning_rate: 4.5}}
  backup:
    algorithm: {name: allreduce, collective: direct, backup: 1, stop: false}
    optimizer: {learning_rate: 0.2}
  balanced:
    algorithm: {name: allreduce, collective: direct}
    problem: {batch_size: [10, 10, 10, 10, 2]}
    optimizer: {learning_rate: 2.2}
