title: Probes that fall on the averages
workers: 3
repeats: 2
until: {steps: 40}
problem: {model: {name: noise, dim: 4}}
optimizer: {learning_rate: 0.1}
probe: {every_s: 4, values: false}
device: cpu
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
  local: {algorithm: {name: local_sgd, period: 4}}
sweep:
  workers: [3, 4]
