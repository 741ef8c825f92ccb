# From PrimeIntellect-ai/OpenDiloco (a5b7236): AdamW's betas and decay, clipping, a warm-up with a cosine, the outer
# optimizer, and the period of 50. Ours: the model, data, batch size, length, rates and cluster, and the group without
# decay, which neither OpenDiLoCo nor EXO Gym has. All arms take the same number of steps. Look at the loss against
# time, and compare with the workers that never communicate, whose mean is evaluated.
title: DiLoCo on a small GPT, with clipping and decay groups
repeats: 4
until: {steps: 200}
workers: 4
problem:
  model: {name: gpt, layers: 2, width: 48, heads: 4}
  data: {name: python_source, context: 32, partition: disjoint}
  batch_size: 8
  sampling: shuffled
  evaluate: {train_samples: 100, test_samples: 400}
optimizer:
  name: adamw
  learning_rate: 0.002
  beta2: 0.95
  weight_decay: 0.1
  clip_norm: 1
  groups: [{ndim: 1, weight_decay: 0}]
  schedule: {name: warmup, over_steps: 10, then: {name: cosine, over_steps: 190}}
compute: {time_s: 0.1}
network: {latency_s: 20 ms, bandwidth_bytes_per_s: 10 Mbit/s, sharing: fair}
probe: {every_s: 5}
arms:
  diloco: {algorithm: {name: diloco, period: 50, outer: {learning_rate: 0.7, momentum: 0.9, nesterov: true}}}
  allreduce: {algorithm: {name: allreduce}}
  no_communication: {algorithm: {name: gosgd_push, push_probability: 0}}
