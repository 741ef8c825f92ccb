workers: 2
until: {steps: 30}
problem: {model: {name: mlp, hidden: [2]}, data: {name: "stored_problem:data"}, batch_size: 8}
optimizer: {learning_rate: 0.5}
compute: {time_s: 1, stragglers: [{workers: [1], factor: 5}]}
network: {latency_s: 0.001, bandwidth_bytes_per_s: null}
probe: {values: false}
dtype: float64
arms: [allreduce, {name: gosgd_push, push_probability: 0.5}]
