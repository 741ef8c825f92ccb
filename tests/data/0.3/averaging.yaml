title: Plain averaging on a ring
workers: 4
until: {time_s: 5}
problem: {model: {name: average, values: [1, 2, 4, 9]}}
topology: ring
compute: {time_s: 1}
network: {latency_s: 0, bandwidth_bytes_per_s: null}
probe: {every_s: 1, pairwise: true, modes: true}
dtype: float64
device: cpu
arms:
  rounds: {algorithm: {name: dpsgd}}
