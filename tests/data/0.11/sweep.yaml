title: One slowdown on the way to the target
workers: 3
repeats: 2
until: {target: true, time_s: 20}
target: {train_loss: 0.05}
problem: {model: {name: quadratic, dim: 4, condition_number: 4.0, gradient_noise: 0.1}}
optimizer: {learning_rate: 0.05}
compute: {time_s: 0.1, stragglers: [{name: temporary, workers: [2], factor: 5, from_s: 1, until_s: 2}]}
network: {latency_s: 0.001, bandwidth_bytes_per_s: null}
probe: {every_s: 0.25, values: false}
device: cpu
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
  allreduce: {algorithm: allreduce}
sweep:
  network.latency_s: [0.001, 0.05]
