title: A race with the default probes
workers: 3
repeats: 2
until: {time_s: 30}
target: {train_loss: 12000}
problem: {model: linear, data: diabetes, batch_size: 8}
optimizer: {learning_rate: 0.02}
compute: {time_s: 0.1, stragglers: [{workers: [-1], factor: 3}]}
network: {latency_s: 0.001, bandwidth_bytes_per_s: null}
device: cpu
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
  allreduce: {algorithm: allreduce}
