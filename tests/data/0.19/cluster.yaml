title: Push gossip and all-reduce
workers: 3
until: {time_s: 3}
target: {train_loss: 1}
problem: {model: {name: quadratic, spectrum: [1, 2], start: [5, 5], gradient_noise: 0.1}}
optimizer: {learning_rate: 0.1}
compute: {time_s: 0.1}
network: {latency_s: 1ms, bandwidth_bytes_per_s: 1Gbit/s}
probe: {every_s: 0.25, values: false}
device: cpu
arms: [gosgd_push, allreduce]
