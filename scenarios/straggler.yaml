# Eight workers train a classifier of handwritten digits; the last is five times slower than the others. Look at the
# timeline: it shows how much of each round the seven fast workers spend waiting under `allreduce`. The loss curves show
# what this costs compared with gossip, which has no barrier. A batch size of 2 makes the gradients noisy, so that
# averaging helps. Each arm has the learning rate that `gossim tune` chose on ten separate seeds.
title: Gossip against synchronous SGD when one of eight workers is slow
seed: 0
repeats: 5
until: {time_s: 80}
target: {test_loss: 0.35, hold_probes: 3}
workers: 8
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, partition: iid}
  batch_size: 2
optimizer: {learning_rate: 0.28}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
  stragglers: [{workers: [-1], factor: 5}]
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 1.25e8
  sharing: fair
probe: {every_s: 2.0}
device: auto
arms:
  gosgd_pull: {algorithm: {name: gosgd_pull, pull_probability: 0.5}}
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
  allreduce: {algorithm: {name: allreduce, collective: ring}, optimizer: {learning_rate: 0.56}}
  sgd: {algorithm: {name: sgd}, workers: 1, optimizer: {learning_rate: 0.1}}
