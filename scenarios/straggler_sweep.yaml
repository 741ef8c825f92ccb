# For `gossim sweep`: 4 to 64 workers, one of which is 1, 2, 5 or 10 times slower. Look at figures/speedup.png, the
# speedup of gossip in time to the target; where a line crosses 1, synchronous SGD is equally fast. The learning rates
# are not tuned, which favours gossip: the mean of M gradients tolerates a larger rate, as in `synchronous_2x`. This
# takes about five minutes on two cores.
title: How much sooner gossip is, by slow factor and number of workers
repeats: 3
until: {time_s: 120}
target: {test_loss: 0.25}
workers: 8
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, partition: iid}
  batch_size: 20
optimizer: {learning_rate: 0.6}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
  stragglers: [{workers: [0], factor: 5}]
network:
  latency_s: 0.001
  bandwidth_bytes_per_s: 1.25e8
  sharing: fair
probe: {every_s: 0.5}
sweep:
  compute.stragglers.0.factor: [1, 2, 5, 10]
  workers: [4, 8, 16, 32, 64]
arms:
  gossip: {algorithm: {name: gosgd_push, push_probability: 0.05}}
  synchronous: {algorithm: {name: allreduce, collective: rabenseifner}}
  synchronous_2x: {algorithm: {name: allreduce, collective: rabenseifner}, optimizer: {learning_rate: 1.2}}
