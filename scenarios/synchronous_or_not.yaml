# Do we need asynchronous SGD? Sixteen workers solve a convex problem with known noise. Messages take no time, and one
# worker is five times slower than the others. Look at the time to the target. `allreduce` waits for the slow worker in
# every round. With one `backup` worker it does not, and is as fast as gossip and the asynchronous parameter servers.
# Each arm has the learning rate that analysis/synchronous_or_not.py found for it. That script also tries other compute
# times.
title: Do we need asynchronous SGD?
repeats: 5
until: {gradient_steps: 2000}
target: {train_loss: 0.1, hold_probes: 20}
workers: 16
problem:
  model: {name: quadratic, dim: 20, condition_number: 10.0, gradient_noise: 2.0}
optimizer: {learning_rate: 0.04}
compute:
  time_s: 0.1
  stragglers: [{workers: [15], factor: 5}]
network: {latency_s: 0.0, bandwidth_bytes_per_s: null}
probe: {every_s: 0.1}
arms:
  allreduce: {algorithm: {name: allreduce, collective: parameter_server}, optimizer: {learning_rate: 0.04}}
  backup_1:
    algorithm: {name: allreduce, backup: 1, stop: false, collective: parameter_server}
    optimizer: {learning_rate: 0.04}
  backup_8:
    algorithm: {name: allreduce, backup: 8, stop: false, collective: parameter_server}
    optimizer: {learning_rate: 0.02}
  rennala: {algorithm: {name: rennala, batch_gradients: 16, stop: true}, optimizer: {learning_rate: 0.04}}
  ringmaster: {algorithm: {name: ringmaster, delay_bound: 16}, optimizer: {learning_rate: 0.0025}}
  downpour: {algorithm: {name: downpour}, optimizer: {learning_rate: 0.0025}}
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.2}, optimizer: {learning_rate: 0.04}}
