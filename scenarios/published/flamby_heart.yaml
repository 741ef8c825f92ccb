# FLamby's Fed-Heart-Disease (owkin/FLamby, edacf54d): four hospitals train a logistic regression alone, and with three
# federated methods. `gossim reproduce flamby_heart` compares each hospital's accuracy with the published one.
# The learning rates are FLamby's. They are not tuned, so this is no fair test of whether a hospital gains.
title: Four hospitals train alone and together
workers: 4
repeats: 20
until: {steps: 1500}
metric: own_test_accuracy
problem:
  model: {name: logistic, binary: true}
  data: heart_disease
  batch_size: 4
  sampling: shuffled
  weighting: samples
optimizer: {learning_rate: 0.001}
compute: {time_s: 0.02}
network: {latency_s: 0, bandwidth_bytes_per_s: null}
probe: {every_s: 10}
arms:
  alone:
    # Each hospital trains for 50 epochs, of 50, 43, 8 and 22 steps. With these step times, an epoch takes a second.
    algorithm: sgd
    optimizer: {name: adam, learning_rate: 0.001}
    compute: {stragglers: [{name: per_worker, factor: [1, 1.16279, 6.25, 2.27272]}]}
    until: {steps: null, time_s: 50}
  fedavg: {algorithm: {name: local_sgd, period: 100}}
  fedprox: {algorithm: {name: local_sgd, period: 100, proximal_mu: 0.01}}
  scaffold: {algorithm: {name: scaffold, period: 100}}
