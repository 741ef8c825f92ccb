title: A sweep with its figures
workers: 2
until: {time_s: 2}
problem: none
compute: {time_s: 0.1}
network: {latency_s: 1ms, bandwidth_bytes_per_s: 1Gbit/s, message_bytes: 1MB}
probe: {every_s: 1}
arms: [dpsgd, allreduce]
sweep: {workers: [2, 4]}
