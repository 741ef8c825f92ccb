# Messages carry only the trainable parameters, here 147,456 of 82 million. Each probe runs the whole model, so
# `evaluate` limits its samples. Instead of finetune.py, you can use `causal_lm_with_lora` and `tokenized_python_source`
# from gossim.recipes, which accept any causal language model that peft knows.
workers: 4
until: {steps: 4}
problem:
  model: {name: "finetune:model"}
  data: {name: "finetune:data"}
  batch_size: 2
  evaluate: {train_samples: 8}
optimizer: {name: adamw, learning_rate: 0.001}
compute: {time_s: 1}
network: {latency_s: 0.05, bandwidth_bytes_per_s: 1.0e+6, sharing: fair}
probe: {every_s: 10}
arms:
  local_sgd: {algorithm: {name: local_sgd, period: 2}}
