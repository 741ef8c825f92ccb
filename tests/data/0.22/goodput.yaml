title: A calm arm without a goodput, beside failing ones
workers: 3
until: {time_s: 6}
problem: {model: logistic, data: digits, batch_size: 8}
optimizer: {learning_rate: 0.1, schedule: {name: cosine, over_steps: 60}}
compute: {time_s: 0.1}
network: {latency_s: 0.01}
probe: {every_s: 1, recovery: false}
arms:
  calm: allreduce
  failing:
    algorithm: {name: diloco, period: 5, outer: {learning_rate: 0.7, momentum: 0.9}}
    faults: [{name: failures, mean_time_to_failure_s: 8, repair_s: 0.5}]
    heartbeat_timeout_s: 0.1
