# A small version of `relaysgd_vgg11`: ten epochs of 117 steps, with its schedule in proportion. No arm has momentum.
# Look at the worst workers of the first two arms, and then at those of the two controls with IID data.
# Each learning rate was tuned for the worst worker on seed 100.
title: RelaySGD against D-PSGD on non-IID Fashion-MNIST
repeats: 3
until: {time_s: 1170}
workers: 16
metric: worst_test_accuracy
problem:
  model: {name: mlp, hidden: [64, 64]}
  data: {name: fashion_mnist, partition: {name: even_dirichlet, alpha: 0.01}}
  batch_size: 32
  reshuffle_every: 117
  evaluate: {train_samples: 500}
optimizer:
  learning_rate: 0.1
  weight_decay: 1.0e-4
  schedule: {name: warmup, over_steps: 29, then: {name: milestones, at_steps: [878, 1053]}}
compute: {time_s: 1}
network: {latency_s: 0, bandwidth_bytes_per_s: null}
topology: ring
probe: {every_s: 1147, own_models: true}   # after 98% and 100% of the steps
arms:
  relay_chain:
    algorithm: &relay {name: relay_sgd, start_rule: initial}
    topology: chain
    optimizer: {learning_rate: 0.8}
  dpsgd_ring:
    algorithm: &gossip {name: dpsgd, order: adapt_then_combine}
  relay_chain_iid:
    algorithm: *relay
    topology: chain
    problem: &iid {data: {partition: disjoint}}
    optimizer: {learning_rate: 1.6}
  dpsgd_ring_iid:
    algorithm: *gossip
    problem: *iid
    optimizer: {learning_rate: 0.4}
