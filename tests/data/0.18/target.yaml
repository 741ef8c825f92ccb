title: Three gossip rounds, and probes that thin out
workers: 4
repeats: 2
until: {time_s: 40}
target: {train_loss: 12000}
problem: {model: linear, data: diabetes, batch_size: 8}
optimizer: {learning_rate: 0.02}
compute: {time_s: 0.1, stragglers: [{workers: [-1], factor: 3}]}
network: {latency_s: 0.001, bandwidth_bytes_per_s: null}
probe: {values: false}
device: cpu
arms:
  rounds: {algorithm: {name: dpsgd, gossip_rounds: 3}, topology: ring}
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
