title: One worker fails, and another returns
workers: 4
until: {time_s: 20}
problem:
  model: {name: quadratic, dim: 4, gradient_noise: 0.01, optimum: 5}
optimizer: {learning_rate: 0.05}
compute: {time_s: 0.1}
faults:
  - {name: crash, workers: [3], at_s: 1}
  - {name: crash, workers: [2], at_s: 5, back_after_s: 4, parameters: kept}
heartbeat_timeout_s: 0.3
probe: {every_s: 4, values: false}
device: cpu
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
  downpour: {algorithm: {name: downpour, timeout_s: 0.3}}
