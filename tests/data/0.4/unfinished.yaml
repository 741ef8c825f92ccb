title: Interrupted in the second of two arms that read values
workers: 3
until: {gradient_steps: 12}
problem: {model: {name: quadratic, dim: 2, gradient_noise: 0.3}}
optimizer: {learning_rate: 0.1}
compute: {time_s: {distribution: lognorm, s: 0.4, scale: 0.1}}
network: {latency_s: 0.05, bandwidth_bytes_per_s: 1.0e+6, sharing: fair}
probe: {every_s: 0.25}
dtype: float64
device: cpu
arms:
  drifting: {algorithm: {name: drifting:Drifting, threshold: 0.15}}
  trigger: {algorithm: {name: event_triggered, threshold: 0.1, consensus_step: 0.15}, until: {gradient_steps: 60}}
