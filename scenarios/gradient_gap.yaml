# Under gossip, a worker computes its gradient at its local parameters, not at the mean over workers. Look at the
# gradient gap, which measures this difference, and at the loss. The first five arms have IID data and the same learning
# rate. In the first seconds, more communication gives a smaller gap; later, the ranges over the seeds overlap, and even
# the mean of workers that never communicate (p = 0) does well. In the `non_iid` arms, which have tuned learning rates,
# communication decides both the gap and the loss.
title: The gradient gap against p
repeats: 5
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
probe: {every_s: 1.0, gradient_gap: true}
arms:
  p_1: {algorithm: {name: gosgd_push, push_probability: 1.0}}
  p_0.1: {algorithm: {name: gosgd_push, push_probability: 0.1}}
  p_0.01: {algorithm: {name: gosgd_push, push_probability: 0.01}}
  p_0.001: {algorithm: {name: gosgd_push, push_probability: 0.001}}
  p_0: {algorithm: {name: gosgd_push, push_probability: 0.0}}
  non_iid_p_1:
    algorithm: {name: gosgd_push, push_probability: 1.0}
    problem: {data: {partition: {name: dirichlet, alpha: 0.1}}}
    optimizer: {learning_rate: 0.8}
  non_iid_p_0:
    algorithm: {name: gosgd_push, push_probability: 0.0}
    problem: {data: {partition: {name: dirichlet, alpha: 0.1}}}
    optimizer: {learning_rate: 0.56}
