workers: 2
until: {epochs: 1}
problem: {model: logistic, data: {name: "stored_problem:data"}, batch_size: 64}
optimizer: {learning_rate: 0.5}
probe: {values: false}
arms: [allreduce]
