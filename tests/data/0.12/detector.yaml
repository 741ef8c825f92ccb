title: A crash that the others detect
workers: 3
repeats: 2
until: {time_s: 4}
target: {train_loss: 0.5}
problem: {model: {name: quadratic, dim: 4, condition_number: 4.0, gradient_noise: 0.5}}
optimizer: {learning_rate: 0.1}
compute: {time_s: {distribution: lognorm, s: 0.2, scale: 0.1}}
network: {latency_s: 0.001, bandwidth_bytes_per_s: 10000, sharing: fair}
faults: [{name: crash, workers: [2], at_s: 2}]
heartbeat_timeout_s: 0.3
probe: {every_s: 0.25, values: false}
device: cpu
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
  local: {algorithm: {name: local_sgd, period: 4}}
