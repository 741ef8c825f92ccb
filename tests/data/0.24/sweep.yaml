title: D-PSGD in its default order
topology: ring
until: {steps: 10}
problem: {model: logistic, data: digits, batch_size: 8}
optimizer: {learning_rate: 0.5}
probe: {every_s: 5}
arms: [dpsgd]
sweep: {workers: [3, 4]}
