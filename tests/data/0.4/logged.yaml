title: A run with values and logs
workers: 3
until: {time_s: 4}
problem: {model: {name: quadratic, dim: 2, gradient_noise: 0.3}}
optimizer: {learning_rate: 0.1}
compute: {time_s: 1}
network: {latency_s: 0.01, bandwidth_bytes_per_s: null}
probe: {every_s: 1}
dtype: float64
device: cpu
arms:
  drifting: {algorithm: {name: drifting:Drifting, threshold: 0.15}}
