# SGP: facebookresearch/stochastic_gradient_push (e682064), `job_scripts/submit_SGP_ETH.sh`, on four nodes: ResNet-50 on
# ImageNet for 90 epochs of 1,252 steps. A node sends to the node at the distance 1, −1, 2 and −2 in turn. It has eight
# GPUs, so the factory's BatchNorm layers must normalize each 32 samples separately. The warm-up changes the rate only
# at every hundredth step; see mine.py.
workers: 4
until: {gradient_steps: 450720}
problem:
  model: {name: "mine:resnet50"}
  data: {name: "mine:imagenet", task: classification, partition: {name: disjoint, redraw: true}}
  batch_size: 256
  reshuffle_every: 1252
  evaluate: {train_samples: 5000}
optimizer:
  learning_rate: 0.4
  momentum: 0.9
  nesterov: true
  weight_decay: 1.0e-4
  schedule: {name: "mine:staircase", per_epoch: 1252, nodes: 4}
topology:
  name: mixing_matrix
  matrix:
    - [[0.5, 0, 0, 0.5], [0.5, 0.5, 0, 0], [0, 0.5, 0.5, 0], [0, 0, 0.5, 0.5]]
    - [[0.5, 0.5, 0, 0], [0, 0.5, 0.5, 0], [0, 0, 0.5, 0.5], [0.5, 0, 0, 0.5]]
    - [[0.5, 0, 0.5, 0], [0, 0.5, 0, 0.5], [0.5, 0, 0.5, 0], [0, 0.5, 0, 0.5]]
    - [[0.5, 0, 0.5, 0], [0, 0.5, 0, 0.5], [0.5, 0, 0.5, 0], [0, 0.5, 0, 0.5]]
arms:
  sgp: {algorithm: {name: sgp}}

# The recipe says nothing about time. Replace this cluster by yours.
compute: {time_s: 0.1}
network: {latency_s: 1 ms, bandwidth_bytes_per_s: 1 Gbit/s, sharing: fair}
probe: {every_s: 600}
