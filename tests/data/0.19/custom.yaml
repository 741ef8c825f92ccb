title: A custom algorithm
workers: 3
until: {time_s: 400}
problem: {model: {name: quadratic, spectrum: [1, 2], gradient_noise: 1}}
optimizer: {learning_rate: 0.1}
compute: {time_s: 0.1}
probe: {every_s: 20, values: false}
device: cpu
arms:
  lazy: {algorithm: "lazy_gossip:Lazy"}
