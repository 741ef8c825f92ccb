workers: 4
repeats: 3
problem: average
until: {steps: 40}
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
  dpsgd: {algorithm: dpsgd, topology: ring}
dtype: float64
sweep:
  workers: [4, 6]
