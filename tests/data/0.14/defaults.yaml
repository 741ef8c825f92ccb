workers: 3
until: {time_s: 2}
target: {test_loss: 2.0}
problem: {model: logistic, data: digits}
optimizer: {learning_rate: 0.5}
compute: {time_s: 0.1, stragglers: [{workers: [-1], factor: 5}]}
arms: [adpsgd, allreduce]
