workers: 4
until: {time_s: 4}
target: {train_loss: 0.1}
problem: {model: {name: quadratic, dim: 2, gradient_noise: 1}}
optimizer: {learning_rate: 0.1}
dtype: float64
compute: {time_s: 0.1}
network: {latency_s: 0.2, bandwidth_bytes_per_s: null}
probe: {every_s: 2, values: false}
arms: [dpsgd]
