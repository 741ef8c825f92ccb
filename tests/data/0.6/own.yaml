workers: 2
until: {steps: 400}
problem: {model: {name: quadratic, dim: 2, gradient_noise: 0.1}}
optimizer: {learning_rate: 0.01}
dtype: float64
probe: {every_s: 100}
arms: ["stored_rule:Scaled"]
