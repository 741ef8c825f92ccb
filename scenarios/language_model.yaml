# A GPT with 60,368 parameters is trained with AdamW to predict the next byte of Python's standard library, on four
# workers whose links carry ten parameter vectors per second. `allreduce` spends more than half of its time
# communicating. Look at the loss against gradient steps, and then against time. It has one seed, and the learning rate
# is not tuned.
title: A small language model, where every message is a tenth of a second
until: {time_s: 40}
target: {test_perplexity: 17}
workers: 4
problem:
  model: {name: gpt, layers: 2, width: 44, heads: 4}
  data: {name: python_source, context: 32}
  batch_size: 8
  evaluate: {train_samples: 500, test_samples: 500}
optimizer: {name: adamw, learning_rate: 0.003, schedule: {name: warmup, over_s: 3, then: {name: cosine, over_s: 37}}}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 2.5e6
  sharing: fair
probe: {every_s: 1.0, thin_after: 10, train_samples: 20}
arms:
  allreduce: {algorithm: {name: allreduce}}
  local_sgd: {algorithm: {name: local_sgd, period: 10}}
  diloco:
    algorithm: {name: diloco, period: 50, outer: {learning_rate: 0.7, momentum: 0.9, nesterov: true}}
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.1}}
