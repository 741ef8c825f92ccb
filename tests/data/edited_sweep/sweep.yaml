title: A sweep whose folder also holds the points from before two edits
workers: 2
until: {steps: 8}
problem: {model: {name: quadratic, spectrum: [1, 2]}}
optimizer: {learning_rate: 0.1, schedule: {name: cosine, over_steps: 8}}
compute: {time_s: 0.1, stragglers: [{workers: [-1], factor: 3}]}
probe: {every_s: 1, values: false}
device: cpu
arms: [gosgd_push]
sweep: {workers: [2, 3]}
