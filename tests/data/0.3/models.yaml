title: A run that saved its models
workers: 2
until: {gradient_steps: 40}
problem:
  model: {name: mlp, hidden: [4]}
  data: {name: toy_data:data}
  batch_size: 4
optimizer: {learning_rate: 0.1}
compute: {time_s: 0.1}
network: {latency_s: 0.01, bandwidth_bytes_per_s: null}
probe: {every_s: 0.5, running_average: true}
save_models: all
dtype: float64
device: cpu
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
