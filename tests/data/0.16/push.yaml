title: GoSGD with a straggler
workers: 3
repeats: 3
until: {time_s: 10}
problem: {model: {name: quadratic, dim: 4, condition_number: 4.0, gradient_noise: 0.1}}
optimizer: {learning_rate: 0.05}
compute: {time_s: 0.1, stragglers: [{workers: [-1], factor: 5}]}
network: {latency_s: 0.001, bandwidth_bytes_per_s: null}
probe: {every_s: 2, values: false}
device: cpu
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
