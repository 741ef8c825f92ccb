title: D-PSGD and gradient tracking in their default order
workers: 4
topology: ring
until: {steps: 10}
problem: {model: logistic, data: digits, batch_size: 8}
optimizer: {learning_rate: 0.5}
probe: {every_s: 5}
arms: [dpsgd, gradient_tracking]
