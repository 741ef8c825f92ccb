# The cluster of straggler.yaml with a batch size of 20, at which the gradients have little noise. Look at the loss: a
# single worker (`sgd`) reaches the target about as fast as eight workers with gossip. Each arm has the best learning
# rate among 0.15, 0.3, 0.6, 0.9, 1.2, 1.6 and 2, as chosen by `gossim tune`.
title: With batches of 20, one worker is as fast as eight
seed: 0
repeats: 5
until: {time_s: 60}
target: {test_loss: 0.25}
workers: 8
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, partition: iid}
  batch_size: 20
optimizer: {learning_rate: 0.6}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
  stragglers: [{workers: [7], factor: 5}]
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 1.25e8
  sharing: fair
probe: {every_s: 0.5}
device: auto
arms:
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.05}}
  gosgd_pull: {algorithm: {name: gosgd_pull, pull_probability: 0.05}}
  allreduce: {algorithm: {name: allreduce, collective: ring}, optimizer: {learning_rate: 1.2}}
  sgd: {algorithm: {name: sgd}, workers: 1}
