title: A cluster with one straggler
workers: 3
until: {time_s: 3}
target: {train_loss: 0.5}
problem: {model: {name: quadratic, dim: 3, gradient_noise: 0.3}}
optimizer: {learning_rate: 0.05}
compute: {time_s: 0.1, stragglers: [{workers: [2], factor: 3}]}
network: {latency_s: 0.01, bandwidth_bytes_per_s: 1.0e+5, sharing: fair}
probe: {every_s: 0.25}
dtype: float64
device: cpu
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
