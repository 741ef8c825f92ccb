# OpenDiLoCo: PrimeIntellect-ai/OpenDiloco (a5b7236), `open_diloco/train_diloco_torch.py` with `--precision bf16-mixed`,
# on eight workers. Its default precision is `float16` with loss scaling, which gossim does not have. It streams C4, so
# the factory must instead read the tokenized documents from disk, padded to 1,024 tokens with the label −100. Weight
# decay applies to all parameters.
workers: 8
until: {steps: 88000}
problem:
  model: {name: "mine:llama_150m"}
  data: {name: "mine:c4", task: tokens, partition: {name: disjoint, shuffle: false}}
  batch_size: 32
  autocast: bfloat16
  evaluate: {train_samples: 1000, test_samples: 1000}
optimizer:
  name: adamw
  learning_rate: 4.0e-4
  beta2: 0.95
  weight_decay: 0.1
  clip_norm: 1
  accumulate: 16
  schedule: {name: warmup, over_steps: 1000, then: {name: cosine, over_steps: 87000}}
arms:
  diloco:
    algorithm: {name: diloco, period: 500, outer: {learning_rate: 0.7, momentum: 0.9, nesterov: true}}

# The recipe says nothing about time. Replace this cluster by yours.
compute: {time_s: 0.1}
network: {latency_s: 1 ms, bandwidth_bytes_per_s: 1 Gbit/s, sharing: fair}
probe: {every_s: 600}
