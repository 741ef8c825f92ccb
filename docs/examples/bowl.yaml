# D-PSGD on the objective in bowl.py.
workers: 8
until: {time_s: 50}
problem: {model: {name: objective, loss: "bowl:loss", dim: 5, start: 3, spread: 0.1}}
optimizer: {learning_rate: 0.05}
compute: {time_s: 1}
network: {latency_s: 0, bandwidth_bytes_per_s: null}
topology: ring
probe: {every_s: 5}
arms:
  dpsgd: {algorithm: {name: dpsgd}}
