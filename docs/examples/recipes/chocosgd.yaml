# ChocoSGD: epfml/ChocoSGD (3cb976a), the first command in `dl_code/README.md`, with the rate scaled by the size of a
# neighbourhood. An epoch has 25 steps. The iterates differ from theirs: `choco` follows the paper, whereas their code
# takes the consensus step before it sends. Their warm-up is also one step ahead, and `sign` has one magnitude for the
# whole vector.
workers: 16
until: {gradient_steps: 120000}
problem:
  model: {name: resnet, depth: 20, norm: batch, shortcut: projection, init: he}
  data:
    name: cifar10
    augment: {crop: 32, padding: 4, flip: true}
    standardize: {mean: [0.4914, 0.4822, 0.4465], std: [0.2023, 0.1994, 0.2010]}
    partition: {name: disjoint, redraw: true}
  batch_size: 128
  reshuffle_every: 25
optimizer:
  learning_rate: 0.6
  momentum: 0.9
  nesterov: true
  weight_decay: 1.0e-4
  groups: [{pattern: "*norm*", weight_decay: 0}]
  schedule:
    name: warmup
    over_steps: 125
    start_factor: 0.16666666666666666
    then: {name: milestones, at_steps: [3750, 5625]}
topology: ring
arms:
  choco: {algorithm: {name: choco, compression: {name: sign}, consensus_step: 0.5}}

# The recipe says nothing about time. Replace this cluster by yours.
compute: {time_s: 0.1}
network: {latency_s: 1 ms, bandwidth_bytes_per_s: 1 Gbit/s, sharing: fair}
probe: {every_s: 600}
