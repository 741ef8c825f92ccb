title: A run on real processes
workers: 2
until: {gradient_steps: 40}
problem: {model: {name: quadratic, dim: 3}}
optimizer: {learning_rate: 0.1}
compute: {time_s: 0.02}
network: {latency_s: 0.001, bandwidth_bytes_per_s: null}
probe: {every_s: 0.1}
device: cpu
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
