# RelaySGD: epfml/relaysgd (e1e332b), `experiments/neurips21-cifar-relaysum-model-reps.py`, on a chain with α = 0.1.
# Their CIFAR-10 experiments use VGG-11. This is the ResNet-20 that their code also has; for VGG-11, name a factory and
# remove `groups`. An epoch has 97 steps. On the default topology, `relay_sgd` uses their two binary trees, but each
# carries one half of the vector instead of every second coordinate.
workers: 16
until: {gradient_steps: 310400}
problem:
  model: {name: resnet, depth: 20, norm: batch, shortcut: projection, init: he}
  data:
    name: cifar10
    augment: {crop: 32, padding: 4, flip: true}
    standardize: {mean: [0.4914, 0.4822, 0.4465], std: [0.2023, 0.1994, 0.2010]}
    partition: {name: even_dirichlet, alpha: 0.1}
  batch_size: 32
  reshuffle_every: 97
optimizer:
  learning_rate: 0.5
  momentum: 0.9
  nesterov: true
  weight_decay: 1.0e-4
  groups: [{pattern: "blocks.*.norm_?.*", weight_decay: 0}]
  schedule: {name: warmup, over_steps: 485, then: {name: milestones, at_steps: [14550, 17460]}}
topology: {name: grid, rows: 1}
arms:
  relay: {algorithm: {name: relay_sgd, start_rule: initial}}

# The recipe says nothing about time. Replace this cluster by yours.
compute: {time_s: 0.1}
network: {latency_s: 1 ms, bandwidth_bytes_per_s: 1 Gbit/s, sharing: fair}
probe: {every_s: 600}
