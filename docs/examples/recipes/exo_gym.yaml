# EXO Gym: exo-explore/gym (9fa323c), `example/playground.py`: DiLoCo on Shakespeare. The factory returns their
# `Dataset` of overlapping windows of 1,024 tokens, which they do not shuffle. Their first exchange follows step 201.
workers: 4
until: {steps: 5000}
problem:
  model: {name: gpt, layers: 4, width: 128, heads: 4, dropout: 0.2}
  data: {name: "mine:shakespeare", task: tokens, partition: {name: disjoint, shuffle: false}}
  batch_size: 8
  evaluate: {train_samples: 256, test_samples: 256}
optimizer:
  name: adamw
  learning_rate: 4.0e-4
  clip_norm: 1
  accumulate: 2
  schedule: {name: warmup, over_steps: 1000, then: {name: cosine, over_steps: 4000, final_factor: 0.1}}
arms:
  diloco:
    algorithm:
      name: diloco
      period: 200
      extra_first_steps: 1
      outer: {learning_rate: 0.7, momentum: 0.9, nesterov: true}

# The recipe says nothing about time. Replace this cluster by yours.
compute: {time_s: 0.1}
network: {latency_s: 1 ms, bandwidth_bytes_per_s: 1 Gbit/s, sharing: fair}
probe: {every_s: 600}
