title: Phases, and an all-reduce that regroups
workers: 4
until: {time_s: 6}
problem: {model: {name: quadratic, dim: 2, gradient_noise: 0.1}}
optimizer: {learning_rate: 0.1, schedule: {name: cosine, over_steps: 40}}
compute: {time_s: 0.1}
network: {latency_s: 0.01, bandwidth_bytes_per_s: 1000}
probe: {every_s: 0.5}
arms:
  phases:
    algorithm:
      name: phases
      phases: [{algorithm: allreduce, until: {steps: 10}}, {algorithm: sgp, topology: ring}]
  regrouping:
    algorithm: allreduce
    faults: [{name: failures, mean_time_to_failure_s: 8, repair_s: 0.5}]
    heartbeat_timeout_s: 0.1
    regroup_s: 0.3
