# Eleven algorithms that average periodically or through a server, on the cluster and task of families.yaml, each with a
# tuned learning rate. Look at the table. Algorithms that wait for all workers take a fifth of the steps, however rarely
# they synchronize. `prague` and `noloco` wait within small groups. Algorithms with a server wait for no other worker,
# except `ssp`, which the slowest worker delays. `easgd`, `downpour`, `ssp`, `fedbuff` and `decoupled_diloco` are
# evaluated on the server's parameters, and all others on the mean over workers. The last two arms are controls.
title: Local steps and servers, with one straggler
repeats: 5
until: {time_s: 60}
target: {test_loss: 0.3, hold_probes: 3}
workers: 8
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, partition: {name: dirichlet, alpha: 0.5}}
  batch_size: 2
optimizer: {learning_rate: 0.28}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
  stragglers: [{workers: [7], factor: 5}]
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 1.25e7
  sharing: fair
probe: {every_s: 2.0}
arms:
  local_sgd: {algorithm: {name: local_sgd, period: 10}}
  diloco:
    algorithm: {name: diloco, period: 10, outer: {learning_rate: 0.7, momentum: 0.9, nesterov: true}}
  streaming:
    algorithm:
      name: diloco
      period: 10
      fragments: 2
      overlap_steps: 1
      mix: 0.5
      outer: {learning_rate: 0.7, momentum: 0.9, nesterov: true}
  decoupled_diloco:
    algorithm: {name: decoupled_diloco, period: 10, quorum: 4, grace_s: 0.2, outer_momentum: 0.5}
    optimizer: {learning_rate: 0.14}
  noloco: {algorithm: {name: noloco, period: 10}}
  moshpit: {algorithm: {name: moshpit, group_size: 2, period: 5}}
  prague: {algorithm: {name: prague, group_size: 2, period: 5, lead: 2}}
  fedbuff: {algorithm: {name: fedbuff, local_steps: 10, buffer: 4}}
  easgd: {algorithm: {name: easgd, period: 10, moving_rate: 0.1125}}
  downpour: {algorithm: {name: downpour, gradient_scale: 0.125}, optimizer: {learning_rate: 0.82}}
  ssp: {algorithm: {name: ssp, staleness: 4, gradient_scale: 0.125}, optimizer: {learning_rate: 0.57}}
  local_sgd_no_straggler: {algorithm: {name: local_sgd, period: 10}, compute: {stragglers: []}}
  no_messages: {algorithm: {name: sgd}, optimizer: {learning_rate: 0.2}}
