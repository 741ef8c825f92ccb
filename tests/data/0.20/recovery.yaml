title: Recovery times from two rules with the same outage, and from a partition without a steady time
workers: 4
repeats: 2
until: {time_s: 8}
problem: {model: {name: quadratic, spectrum: [1, 2], gradient_noise: 1}}
optimizer: {learning_rate: 0.2}
compute: {time_s: 0.1}
network: {latency_s: 0.01, partitions: [{from_s: 0, until_s: 1, groups: [[0, 1], [2, 3]]}]}
faults:
  - {name: crash, workers: [1], at_s: 4, back_after_s: 1, parameters: kept}
  - {name: crash, workers: [2], at_s: 4, back_after_s: 1, parameters: kept}
heartbeat_timeout_s: 0.2
probe: {every_s: 1, values: false}
device: cpu
arms: [gosgd_push, dpsgd, allreduce]
metric: recovery_time_s
