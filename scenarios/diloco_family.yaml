# DiLoCo and its variants train the language model of language_model.yaml over links that carry two parameter vectors
# per second, while a worker takes ten steps per second. Look at the loss against time.
title: DiLoCo and its descendants on slow links
repeats: 5
until: {time_s: 30}
target: {test_perplexity: 18}
workers: 4
problem:
  model: {name: gpt, layers: 2, width: 44, heads: 4}
  data: {name: python_source, context: 32}
  batch_size: 8
  evaluate: {train_samples: 500, test_samples: 500}
optimizer: {name: adamw, learning_rate: 0.004, schedule: {name: warmup, over_s: 3, then: {name: cosine, over_s: 27}}}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 5.0e5
  sharing: fair
probe: {every_s: 2.0}
arms:
  allreduce: {algorithm: {name: allreduce}}
  diloco: {algorithm: {name: diloco, period: 20, outer: {learning_rate: 0.7, momentum: 0.5, nesterov: true}}}
  streaming:
    algorithm:
      name: diloco
      period: 20
      fragments: 4
      overlap_steps: 4
      mix: 0.5
      outer: {learning_rate: 0.7, momentum: 0.5, nesterov: true}
  sparse:
    algorithm:
      name: diloco
      period: 20
      outer: {learning_rate: 0.7, momentum: 0.5, nesterov: true}
      compression: {name: top_k, fraction: 0.05}
      error_feedback: 0.95
  decoupled: {algorithm: {name: decoupled_diloco, period: 40, fragments: 4, quorum: 3, mix: 0.5, outer_momentum: 0.5}}
  async_local_sgd: {algorithm: {name: async_local_sgd, local_steps: 40, server_momentum: 0.5}}
  noloco: {algorithm: {name: noloco, period: 20}}
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.1}}
  single: {algorithm: {name: sgd}, workers: 1}
