workers: 4
topology: ring
until: {steps: 200}
target: {consensus_variance: 1.0e-06}
problem: {model: {name: average, values: {linspace: [0, 1]}}}
dtype: float64
arms: [dpsgd]
