title: Interrupted in the second of three arms
workers: 3
until: {gradient_steps: 90}
problem:
  model: {name: mlp, hidden: [4]}
  data: {name: toy_data:data}
  batch_size: 4
optimizer: {learning_rate: 0.05, momentum: 0.9}
compute: {time_s: {distribution: lognorm, s: 0.4, scale: 0.1}}
network: {latency_s: 0.05, bandwidth_bytes_per_s: 1.0e+6, sharing: fair}
probe: {every_s: 1, running_average: true}
save_models: mean
dtype: float64
device: cpu
arms:
  allreduce: {algorithm: {name: allreduce}}
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}, until: {gradient_steps: 900}}
  local: {algorithm: {name: local_sgd, period: 5}}
