workers: 2
until: {steps: 30}
problem: {model: {name: mlp, hidden: [2]}, data: {name: "stored_problem:data"}, batch_size: 8}
optimizer: {learning_rate: 0.5}
probe: {values: false}
arms: [dpsgd]
