title: Six crashes
workers: 4
until: {time_s: 40}
problem:
  model: {name: quadratic, dim: 4, gradient_noise: 0.01, optimum: 5}
optimizer: {learning_rate: 0.05}
compute: {time_s: 0.1}
faults:
  - {name: crash, workers: [0], at_s: 10, back_after_s: 1, parameters: kept}
  - {name: crash, workers: [1], at_s: 14, back_after_s: 1, parameters: kept}
  - {name: crash, workers: [2], at_s: 18, back_after_s: 1, parameters: kept}
  - {name: crash, workers: [3], at_s: 22, back_after_s: 1, parameters: reset}
  - {name: crash, workers: [0], at_s: 26, back_after_s: 1, parameters: reset}
  - {name: crash, workers: [1], at_s: 30, back_after_s: 1, parameters: reset}
heartbeat_timeout_s: 0.3
probe: {every_s: 4, values: false}
device: cpu
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
  dpsgd: {algorithm: dpsgd, topology: ring}
