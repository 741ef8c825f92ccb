title: A server against all-reduce, with a straggler
workers: 3
repeats: 3
until: {time_s: 12}
target: {train_loss: 0.5}
problem: {model: {name: quadratic, dim: 4, condition_number: 4.0, gradient_noise: 0.1}}
optimizer: {learning_rate: 0.05}
compute: {time_s: 0.1, stragglers: [{workers: [-1], factor: 5}]}
network: {latency_s: 0.001, bandwidth_bytes_per_s: null}
probe: {every_s: 0.2, values: false}
device: cpu
arms:
  hub: {algorithm: {name: hub, local_steps: 2}}
  allreduce: {algorithm: allreduce}
