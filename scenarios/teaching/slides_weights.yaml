# Push gossip on the cluster of `slides_experiment`, with a small model. At p = 1, the weights a of the gradients sum to
# about 0.76 instead of 1, as `gossim weights` shows. Look at the loss: this acts like a lower learning rate, and
# dividing the rate by Σa removes the delay.
title: Frequent pushes act like a lower learning rate
repeats: 5
until: {time_s: 100}
workers: 8
problem:
  model: {name: mlp, hidden: [32]}
  data: {name: digits, partition: iid}
  batch_size: 20
optimizer: {learning_rate: 0.01}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
network:
  latency_s: 0.001
  bandwidth_bytes_per_s: 1.25e8
  message_bytes: 1144616  # the size of GoSGD's network
  sharing: fair
probe: {every_s: 5, gradient_gap: true}
arms:
  p_0.1: {algorithm: {name: gosgd_push, push_probability: 0.1}}
  p_1: {algorithm: {name: gosgd_push, push_probability: 1.0}}
  p_1_rescaled: {algorithm: {name: gosgd_push, push_probability: 1.0}, optimizer: {learning_rate: 0.0132}}
  single: {algorithm: {name: sgd}, workers: 1}
