# Two pairs of workers are joined by a weak link. The disagreement shrinks by the factor 0.9269 in each round, which is
# the second eigenvalue of W. Look at the figures pairwise_distances, eigenmodes and contraction.
workers: 4
problem: {model: {name: average, values: [0, 40, 160, 200]}}
topology:
  name: mixing_matrix
  matrix:
    - [2/3, 1/3,  0,    0]
    - [1/3, 7/12, 1/12, 0]
    - [0,   1/12, 7/12, 1/3]
    - [0,   0,    1/3,  2/3]
until: {time_s: 60}
compute: {time_s: 1}
network: {latency_s: 0, bandwidth_bytes_per_s: null}
probe: {every_s: 1, pairwise: true, modes: true}
dtype: float64
arms:
  gossip: {algorithm: {name: dpsgd}}
