title: A learning rate that was tuned
workers: 2
until: {time_s: 2}
problem: {model: {name: quadratic, dim: 3}}
optimizer: {learning_rate: 0.1}
compute: {time_s: 0.1}
network: {latency_s: 0.01, bandwidth_bytes_per_s: null}
probe: {every_s: 1}
device: cpu
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
