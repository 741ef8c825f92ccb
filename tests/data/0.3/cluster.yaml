workers: 8
compute:
  time_s: 0.1
  stragglers: [{name: random_slowdown, probability: 0.25, factor: 5}]
network: {latency_s: 0.0001, bandwidth_bytes_per_s: 1.25e9, sharing: fair, message_bytes: 1 MB}
