title: Push sends more than its links can carry
workers: 4
repeats: 2
until: {time_s: 20}
problem: none
compute: {time_s: 0.1}
network: {latency_s: 1ms, bandwidth_bytes_per_s: 1Gbit/s, message_bytes: 100MB}
probe: {every_s: 2}
arms:
  push: {algorithm: {name: gosgd_push, push_probability: 0.5}}
  allreduce: {algorithm: allreduce}
