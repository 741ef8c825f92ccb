title: Interrupted in the second of three arms
workers: 2
repeats: 1
until: {gradient_steps: 300}
problem:
  model: {name: logistic}
  data: {name: mine:data}
  batch_size: 4
optimizer: {learning_rate: 0.1}
compute: {time_s: 0.1}
network: {latency_s: 0.01, bandwidth_bytes_per_s: 1.0e+6, sharing: fair}
probe: {every_s: 10}
device: cpu
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.1}}
  together: {algorithm: {name: allreduce}}
  apart: {algorithm: {name: sgd}}
