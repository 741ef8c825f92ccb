# How many bytes an event trigger saves. Each worker has about two of the ten digits, and takes 400 steps on a ring.
# `trigger`, `random`, `push` and `push_complete` send equally many bytes; `random` differs from `trigger` only in when
# it sends. `push_more` and `periodic` are tuned to the final test loss of `trigger` instead. Look at the figure `loss`,
# and at the column `sent`. Rates, thresholds and consensus steps were tuned for the final loss, on other seeds.
title: An event trigger against fixed probabilities
repeats: 12
until: {time_s: 40}
workers: 8
problem:
  model: {name: mlp, hidden: [32]}
  data: {name: digits, partition: {name: shards, per_worker: 2}}
  batch_size: 10
optimizer: {learning_rate: 0.35}
topology: ring
compute: {time_s: 0.1}
network: {latency_s: 0, bandwidth_bytes_per_s: null}
probe: {every_s: 2}
arms:
  trigger:
    algorithm: {name: event_triggered, threshold: 3, consensus_step: 0.15}
  random:
    algorithm: {name: event_triggered, send_probability: 0.056, consensus_step: 0.09}
  push:
    algorithm: {name: gosgd_push, push_probability: 0.125}
  push_more:
    algorithm: {name: gosgd_push, push_probability: 0.2}
    optimizer: {learning_rate: 0.5}
  periodic:
    algorithm: {name: dpsgd, local_steps: 13}
    topology: {name: ring, mixing: best_constant}
    optimizer: {learning_rate: 0.5}
  push_complete:
    algorithm: {name: gosgd_push, push_probability: 0.125}
    topology: complete
    optimizer: {learning_rate: 0.5}
  every_step:
    algorithm: {name: dpsgd}
    optimizer: {learning_rate: 0.7}
  no_messages:
    algorithm: {name: sgd}
