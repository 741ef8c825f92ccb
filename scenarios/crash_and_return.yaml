# Worker 2 crashes at 5 s and recovers at 20 s; worker 6 crashes at 10 s and stays down. Look at the loss and the mixing
# weights. `allreduce` detects each crash after one second, and readmits worker 2 at the end of a round.
# `push_detecting` gives gossip the same second. The `back_with_` arms have no failure detector, so they keep pushing
# weight to workers that are down. In `back_with_its_own`, worker 2 then returns with nearly all the weight that is left,
# and pulls the others back to its old parameters. Fetching a peer's parameters also avoids this. The `_no_crash` arms
# have no faults. Each algorithm has a tuned learning rate.
title: Two workers crash, and only one of them recovers
repeats: 10
until: {time_s: 60}
target: {test_loss: 0.3, hold_probes: 3}
workers: 8
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, partition: {name: dirichlet, alpha: 0.5}}
  batch_size: 2
optimizer: {learning_rate: 0.4}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 1.25e7
  sharing: fair
faults:
  - {name: crash, workers: [2], at_s: 5, back_after_s: 15, parameters: kept}
  - {name: crash, workers: [6], at_s: 10}
regroup_s: 0
probe: {every_s: 1.0}
arms:
  back_with_its_own: {algorithm: {name: gosgd_push, push_probability: 1}}
  back_with_a_peers:
    algorithm: {name: gosgd_push, push_probability: 1}
    faults:
      - {name: crash, workers: [2], at_s: 5, back_after_s: 15, parameters: fetched}
      - {name: crash, workers: [6], at_s: 10}
  push_detecting: {algorithm: {name: gosgd_push, push_probability: 1}, heartbeat_timeout_s: 1}
  allreduce: {algorithm: {name: allreduce, collective: direct, timeout_s: 1.0}, optimizer: {learning_rate: 0.56}}
  push_no_crash: {algorithm: {name: gosgd_push, push_probability: 1}, faults: []}
  allreduce_no_crash: {algorithm: {name: allreduce, collective: direct}, faults: [], optimizer: {learning_rate: 0.56}}
  no_messages: {algorithm: {name: sgd}, optimizer: {learning_rate: 0.2}}
