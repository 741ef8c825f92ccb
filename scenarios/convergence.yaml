# For `gossim sweep`: how long does push-sum take to average some numbers, as the number of workers grows?
# Once per second, each worker sends half of its weight to a random neighbour. Each run stops when the mean squared
# error has reached the target. Look at figures/trends.png: the time grows about as M² on a chain, about as M on a
# grid, and hardly at all on the complete graph. This takes half a minute.
title: The time that push-sum needs to converge on three graphs
repeats: 3
target: {mean_error: 0.01}
until: {target: true, time_s: 4000}
workers: 16
problem:
  model: {name: average, values: {linspace: [0, 100]}}
dtype: float64
sweep:
  workers: [4, 9, 16, 25]
arms:
  chain: {algorithm: {name: gosgd_push, push_probability: 1}, topology: chain}
  grid: {algorithm: {name: gosgd_push, push_probability: 1}, topology: grid}
  complete: {algorithm: {name: gosgd_push, push_probability: 1}, topology: complete}
