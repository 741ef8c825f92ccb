# Worker 2 crashes at 5 s and recovers at 20 s; worker 6 crashes at 10 s and stays down. Look at the timeline and the
# mixing weights. Gossip continues, but loses the weight of worker 6, and more with every push to a worker that is down.
# `allreduce` waits once for each crashed worker, for one second, and readmits worker 2 at the end of a round.
title: One worker crashes and comes back, another does not
repeats: 3
until: {time_s: 30}
target: {test_loss: 0.25}
workers: 8
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, partition: iid}
  batch_size: 20
optimizer: {learning_rate: 0.6}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 1.25e7
  sharing: fair
faults:
  - {name: crash, workers: [2], at_s: 5, back_after_s: 15, parameters: kept}
  - {name: crash, workers: [6], at_s: 10}
probe: {every_s: 0.5}
arms:
  back_with_its_own: {algorithm: {name: gosgd_push, push_probability: 0.05}}
  back_with_a_peers:
    algorithm: {name: gosgd_push, push_probability: 0.05}
    faults:
      - {name: crash, workers: [2], at_s: 5, back_after_s: 15, parameters: fetched}
      - {name: crash, workers: [6], at_s: 10}
  allreduce: {algorithm: {name: allreduce, collective: ring, timeout_s: 1.0}}
