# A timing-only reproduction of a published experiment (arXiv:2306.03163): 560.1 million parameters of 2 bytes each, one
# GPU per worker, averaged by hivemind after every 32,768 samples. Each arm runs one round. Look at its duration. The
# bandwidth per worker, the message overhead and the time per sample are fitted to the two arms in the US; the other
# arms are predictions.
title: One round of training across continents
until: {gradient_steps: 1}
workers: 8
problem: none
compute:
  time_s: {per_sample_s: 8.55 ms, samples_per_gradient: 4096}
network:
  places: {us: 8}
  bandwidth_bytes_per_s: {up: 0.921 Gbit/s, down: 0.921 Gbit/s}
  message_overhead_s: 2.283
  message_bytes: 1120.2 MB
probe: {every_s: 1000}
arms:
  us_2:
    algorithm: {name: allreduce, collective: direct}
    workers: 2
    network: {places: {us: 2}}
    compute: {time_s: {samples_per_gradient: 16384}}
  us_europe:
    algorithm: {name: allreduce, collective: direct}
    workers: 2
    network: {places: {us: 1, europe: 1}}
    compute: {time_s: {samples_per_gradient: 16384}}
  us_8:
    algorithm: {name: allreduce, collective: direct}
  continents:
    algorithm: {name: allreduce, collective: direct}
    network: {places: {us: 2, europe: 2, asia: 2, australia: 2}}
  continents_ring:
    algorithm: {name: allreduce, collective: ring}
    network: {places: {us: 2, europe: 2, asia: 2, australia: 2}}
