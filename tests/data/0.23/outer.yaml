title: A returning worker in DiLoCo, and a momentum method under a schedule
workers: 3
until: {time_s: 6}
problem: {model: logistic, data: digits, batch_size: 8}
optimizer: {learning_rate: 0.1, schedule: {name: milestones, at_steps: [20]}}
compute: {time_s: 0.1}
network: {latency_s: 0.01}
probe: {every_s: 1, recovery: false}
save_models: mean
arms:
  momentum: qg_dsgdm
  returning:
    algorithm: {name: diloco, period: 5, outer: {learning_rate: 0.7, momentum: 0.9}}
    faults: [{name: crash, workers: [2], at_s: 0.55, back_after_s: 3, parameters: kept}]
    heartbeat_timeout_s: 0.1
