# Quasi-global momentum: epfml/quasi-global-momentum (d1d2f75), the commands for ResNet-20 on a ring in `code/README.md`.
# Both arms use their GroupNorm network. Their command for `qg_dsgdm` uses EvoNorm, but that network lacks the parameter v
# and has BatchNorm before each sum, so `norm: evonorm` would not match it. The commands have one learning rate, for α = 1:
# tune it for another α. An epoch has 98 steps. Their code reports the mean accuracy of the workers' own models.
workers: 16
until: {steps: 29400}
metric: own_test_accuracy
problem:
  model: {name: resnet, depth: 20, norm: group, groups: 2, shortcut: projection, init: he}
  data:
    name: cifar10
    augment: {crop: 32, padding: 4, flip: true}
    standardize: {mean: [0.4914, 0.4822, 0.4465], std: [0.2023, 0.1994, 0.2010]}
    partition: {name: even_dirichlet, alpha: 1}
  batch_size: 32
  reshuffle_every: 98
optimizer:
  learning_rate: 0.8
  weight_decay: 1.0e-4
  schedule: {name: warmup, over_steps: 490, start_factor: 0.125, then: {name: milestones, at_steps: [14700, 22050]}}
topology: ring
arms:
  local_momentum:
    algorithm: {name: dpsgd, order: adapt_then_combine}
    optimizer: {momentum: 0.9, nesterov: true}
  quasi_global: {algorithm: {name: qg_dsgdm, beta: 0.9, nesterov: true}}

# The recipe says nothing about time. Replace this cluster by yours.
compute: {time_s: 0.1}
network: {latency_s: 1 ms, bandwidth_bytes_per_s: 1 Gbit/s, sharing: fair}
probe: {every_s: 600, own_models: true}
