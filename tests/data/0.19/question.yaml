title: A stated question, and a schedule with the default progress
workers: 3
repeats: 2
until: {time_s: 4}
problem: {model: {name: quadratic, spectrum: [1, 2], gradient_noise: 1}}
optimizer: {learning_rate: 0.2, schedule: {name: cosine, over_steps: 40}}
compute: {time_s: 0.1, stragglers: [{workers: [-1], factor: 3}]}
probe: {every_s: 1, values: false}
device: cpu
arms: [gosgd_push, gosgd_pull]
metric: mean_consensus_distance
baseline: gosgd_push
