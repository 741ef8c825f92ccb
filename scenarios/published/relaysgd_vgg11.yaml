# 200 epochs of 97 steps for each arm, which need a GPU; `gossim reproduce` has the source. A step takes one second.
# The images are downloaded once, or read with --set problem.data.directory=DIR.
title: RelaySGD and its baselines with VGG-11 on non-IID CIFAR-10
until: {time_s: 19400}
workers: 16
metric: worst_test_accuracy
problem:
  model: {name: vgg, depth: 11}
  data:
    name: cifar10
    augment: {crop: 32, padding: 4, flip: true}
    standardize: {mean: [0.4914, 0.4822, 0.4465], std: [0.2023, 0.1994, 0.2010]}
    partition: {name: even_dirichlet, alpha: 0.01}
  batch_size: 32
  reshuffle_every: 97
  evaluate: {train_samples: 500}
optimizer:
  learning_rate: 0.2
  weight_decay: 1.0e-4
  schedule: {name: warmup, over_steps: 485, then: {name: milestones, at_steps: [14550, 17460]}}
compute: {time_s: 1}
network: {latency_s: 0, bandwidth_bytes_per_s: null}
topology: ring
probe: {every_s: 4753, own_models: true}   # every 49 epochs, so that the last two are at epochs 196 and 200
dtype: tf32
arms:
  relay_chain:
    algorithm: {name: relay_sgd, start_rule: initial}
    topology: chain
    optimizer: {learning_rate: 0.125, momentum: 0.9, nesterov: true}
  dpsgd_ring:
    algorithm: {name: dpsgd, order: adapt_then_combine}
  qg_ring:
    algorithm: {name: qg_dsgdm, beta: 0.9, nesterov: true}
    optimizer: {learning_rate: 0.05}
  control:   # one worker with all data and the batches of all sixteen, in place of the authors' all-reduce
    algorithm: sgd
    workers: 1
    topology: complete
    problem: {batch_size: 512, data: {partition: disjoint}}
    optimizer: {learning_rate: 0.1, momentum: 0.9, nesterov: true}
