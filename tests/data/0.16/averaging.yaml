workers: 4
repeats: 2
problem: average
dtype: float32
until: {steps: 40}
probe: {every_s: 5, values: false}
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
  dpsgd: {algorithm: dpsgd, topology: ring}
