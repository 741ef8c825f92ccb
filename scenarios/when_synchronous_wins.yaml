# Gossip is not always better. Here all workers are equally fast and the network is fast, so a barrier costs almost
# nothing, and the data are non-IID: each worker sees only a few of the ten digits. Look at the loss: workers that
# rarely communicate drift towards their local data, and their mean model is poor. Pushing ten times as often helps, but
# `allreduce` still reaches the target first. The `_iid` arms have IID data. Each arm has a tuned learning rate.
title: "Similar workers, different data: synchronous SGD wins"
repeats: 8
until: {time_s: 30}
target: {test_loss: 0.4}
workers: 8
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, partition: {name: dirichlet, alpha: 0.1}}
  batch_size: 20
optimizer: {learning_rate: 0.4}
compute:
  time_s: {distribution: lognorm, s: 0.1, scale: 0.1}
network:
  latency_s: 0.0005
  bandwidth_bytes_per_s: 1.25e9
  sharing: fair
probe: {every_s: 0.5}
arms:
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.05}}
  push_often: {algorithm: {name: gosgd_push, push_probability: 0.5}, optimizer: {learning_rate: 0.56}}
  allreduce: {algorithm: {name: allreduce, collective: ring}, optimizer: {learning_rate: 1}}
  push_iid:
    algorithm: {name: gosgd_push, push_probability: 0.05}
    problem: {data: {partition: {name: iid}}}
    optimizer: {learning_rate: 0.56}
  allreduce_iid:
    algorithm: {name: allreduce, collective: ring}
    problem: {data: {partition: {name: iid}}}
    optimizer: {learning_rate: 1}
  no_messages: {algorithm: {name: sgd}, optimizer: {learning_rate: 0.56}}
