# Flower's FedProx: adap/flower, `baselines/fedprox` (`model.py` at 0cb7993a, `config.yaml` at 50a719ac): logistic
# regression on MNIST. The optimizer, the proximal term and the local epochs are theirs. The rounds are not: they sample
# 10 of 1,000 clients in each, whose shares follow a power law, and let most of these do less work. This scenario has
# ten clients with two digits each, on a smaller MNIST, and all take part in every round. With more clients, add
# `clients_per_round`, and replace `until.steps`, which counts every client, by `until.gradient_steps`: rounds ×
# `clients_per_round` × the steps of a period.
workers: 10
until: {steps: 40000}  # 100 rounds of ten epochs
problem:
  model: {name: logistic}
  data: {name: mnist5k, partition: {name: classes, per_worker: 2}}
  batch_size: 10
  sampling: shuffled
  weighting: samples
optimizer: {learning_rate: 0.03, weight_decay: 0.001}
arms:
  fedprox: {algorithm: {name: local_sgd, period: 10 epochs, proximal_mu: 1, reset_optimizer: true}}

# The recipe says nothing about time. Replace this cluster by yours.
compute: {time_s: 0.1}
network: {latency_s: 1 ms, bandwidth_bytes_per_s: 1 Gbit/s, sharing: fair}
probe: {every_s: 600}
