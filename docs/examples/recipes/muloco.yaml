# MuLoCo: facebookresearch/MuLoCo (475bbf4), the defaults in `torchtitan/config/diloco/2x_4gpu_muloco.py`, which its job
# files override. Their Muon has other coefficients and another scale than PyTorch's. The factory returns the packed
# sequences of 2,048 tokens. Their warm-up is one step ahead of the built-in one; see mine.py.
workers: 2
until: {steps: 8160}
problem:
  model: {name: "mine:llama"}
  data: {name: "mine:nemotron_cc", task: tokens, partition: {name: disjoint, shuffle: false}}
  batch_size: 32
  autocast: bfloat16
  evaluate: {train_samples: 1000, test_samples: 1000}
optimizer:
  name: muon
  learning_rate: 0.044
  weight_decay: 0.00125
  momentum: 0.9
  nesterov: false
  clip_norm: 1
  accumulate: 2
  adjust_lr_fn: spectral_norm
  ns_coefficients: [[4.0848, -6.8946, 2.9270], [3.9505, -6.3029, 2.6377], [3.7418, -5.5913, 2.3037],
                    [2.8769, -3.1427, 1.2046], [2.8366, -3.0525, 1.2012]]
  groups:
    - ndim: 1
      optimizer: {name: adamw, learning_rate: 0.044, beta2: 0.99, weight_decay: 0.00125}
    - pattern: ["tok_embeddings.*", "output.*"]
      optimizer: {name: adamw, learning_rate: 0.044, beta2: 0.99, weight_decay: 0.00125}
  schedule: {name: "mine:early_warmup", warmup: 500, total: 8160}
arms:
  muloco:
    algorithm: {name: diloco, period: 30, outer: {learning_rate: 0.9, momentum: 0.8, nesterov: true}}

# The recipe says nothing about time. Replace this cluster by yours.
compute: {time_s: 0.1}
network: {latency_s: 1 ms, bandwidth_bytes_per_s: 1 Gbit/s, sharing: fair}
probe: {every_s: 600}
