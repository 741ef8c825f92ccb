title: A finished run
workers: 3
repeats: 2
until: {time_s: 4}
target: {train_loss: 0.5}
problem: {model: {name: quadratic, dim: 3, gradient_noise: 0.3}}
optimizer: {learning_rate: 0.1}
compute:
  time_s: {distribution: lognorm, s: 0.4, scale: 0.1}
  stragglers: [{name: persistent, workers: [2], factor: 3}]
network: {latency_s: 0.01, bandwidth_bytes_per_s: 1.0e+5, sharing: fair}
faults: [{name: crash, workers: [1], at_s: 1, back_after_s: 0.5, parameters: kept}]
prices: {worker_per_hour: 2.5}
probe: {every_s: 1, gradient_gap: true, layers: true}
device: cpu
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
  diloco: {algorithm: {name: diloco, period: 4, outer: {learning_rate: 0.7}}}
