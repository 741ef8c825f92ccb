# The network loses a quarter of the messages, often in bursts. Each lost push removes half of its sender's mixing
# weight. Look at the weights: with `resend` they sum to 1; without it they shrink. The data are non-IID, and each arm
# has a tuned learning rate.
title: Gossip while every fourth message is lost
repeats: 10
until: {time_s: 80}
target: {test_loss: 0.3}
workers: 8
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, partition: {name: dirichlet, alpha: 0.5}}
  batch_size: 2
optimizer: {learning_rate: 0.2}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 1.25e7
  sharing: fair
  loss: {name: gilbert_elliott, good_to_bad: 0.1, bad_to_good: 0.3}
probe: {every_s: 1.0}
arms:
  no_loss: {algorithm: {name: gosgd_push, push_probability: 0.05}, network: {loss: null}}
  lossy: {algorithm: {name: gosgd_push, push_probability: 0.05}}
  resend: {algorithm: {name: gosgd_push, push_probability: 0.05}, network: {resend: true}}
  no_messages: {algorithm: {name: sgd}}
