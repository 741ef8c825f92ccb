# The learning rate falls tenfold after 100 and after 200 of 300 steps. Each of three arms gossips on a ring in one of
# these three phases, and uses all-reduce in the others, as in Kong et al. 2021 (arXiv:2102.04828). Compare their final
# test accuracy with that of `allreduce`. For IID data, add `--set problem.data.partition=iid`.
title: When does consensus matter?
repeats: 8
until: {steps: 300}
baseline: allreduce
metric: test_accuracy
workers: 32
problem:
  model: {name: mlp, hidden: [32]}
  data: {name: digits, partition: {name: dirichlet, alpha: 0.1}}
  batch_size: 4
optimizer: {learning_rate: 0.2, momentum: 0.9, schedule: {name: milestones, at_steps: [100, 200], factor: 0.1}}
compute: {time_s: 0.1}
network: {latency_s: 0.0001, bandwidth_bytes_per_s: 1.0e9}
topology: ring
probe: {every_s: 1}
arms:
  allreduce: {algorithm: allreduce}
  ring_first:
    algorithm:
      name: phases
      phases:
        - {algorithm: dpsgd, until: {steps: 100}}
        - {algorithm: allreduce}
  ring_second:
    algorithm:
      name: phases
      phases:
        - {algorithm: allreduce, until: {steps: 100}}
        - {algorithm: dpsgd, until: {steps: 200}}
        - {algorithm: allreduce}
  ring_last:
    algorithm:
      name: phases
      phases:
        - {algorithm: allreduce, until: {steps: 200}}
        - {algorithm: dpsgd}
