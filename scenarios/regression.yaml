# Eight workers train a small model to predict the fuel efficiency of cars, with Adam, batches of two and a mean squared
# error loss. Look at the figure `metrics`: the error of the mean model in miles per gallon, against simulated time.
# `allreduce` waits for the straggler at every step, `local_sgd` at every tenth, and `gosgd_push` never. The target is a
# root mean square error of 3.3, held for 4 s. Always predicting the training mean gives 7.9 on the test set. Each arm
# has a tuned learning rate.
title: Miles per gallon, learned by eight workers of which one is slow
repeats: 10
until: {time_s: 60}
target: {test_rmse: 3.3, hold_probes: 5}
workers: 8
problem:
  model: {name: mlp, hidden: [16]}
  data: {name: autompg, standardize: true}
  loss: mse
  metrics: [rmse, r2]
  batch_size: 2
  sampling: shuffled
optimizer: {name: adam, learning_rate: 0.2}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
  stragglers: [{workers: [7], factor: 5}]
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 1.25e7
  sharing: fair
probe: {every_s: 1.0}
arms:
  allreduce: {algorithm: {name: allreduce, collective: direct}}
  local_sgd: {algorithm: {name: local_sgd, period: 10}}
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 1}, optimizer: {learning_rate: 0.1}}
  allreduce_no_straggler:
    algorithm: {name: allreduce, collective: direct}
    compute: {stragglers: []}
    optimizer: {learning_rate: 0.14}
  single: {algorithm: {name: sgd}, workers: 1, optimizer: {learning_rate: 0.0286}}
  no_messages: {algorithm: {name: sgd}, optimizer: {learning_rate: 0.019}}
