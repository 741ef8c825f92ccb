# A timing-only simulation of two days of a large training job. Each worker is a group of 64 machines with 8 GPUs each
# that holds one replica of a model with 70 billion parameters, so its speed, bandwidth, price and power are those of
# 512 GPUs. These values are illustrative; the failure rate is that of Llama 3 (arXiv:2407.21783). Look at the goodput:
# the share of the time that goes into steps that are kept.
title: Groups of GPUs that fail, with and without restarts
repeats: 4
until: {time_s: 48 h}
workers: 8
problem: none
compute:
  time_s: {flops_per_s: 5.12e17, efficiency: 0.4, flops_per_sample: 4.2e11, samples_per_gradient: 8.0e6}
network: {latency_s: 1 ms, bandwidth_bytes_per_s: 6400 Gbit/s, sharing: fair, message_bytes: 140 GB}
faults:
  - {name: failures, mean_time_to_failure_s: 6300 h, machines_per_worker: 64, repair_s: 10 min}
prices: {worker_per_hour: 1024, currency: USD}
watts: 512000
probe: {every_s: 30 min}
arms:
  every_4_hours:
    algorithm: {name: allreduce}
    restart: {checkpoint_every_s: 4 h, save_s: 1 min, load_s: 5 min}
  every_30_minutes:
    algorithm: {name: allreduce}
    restart: {checkpoint_every_s: 30 min, save_s: 1 min, load_s: 5 min}
  others_go_on:
    algorithm: {name: allreduce, timeout_s: 30}
