# Worker 0 of ten always sends its initial parameters. Measures are taken over the others. In `averaging_stuck` they all
# end at its value, 0, instead of their mean, 50: see the figure `mean_error`. The other arms train on two digits per
# worker. Look at the figure `loss`: with the mean, the stuck worker stalls learning. Robust rules help, but the median
# learns slowly even if nobody is faulty, unless the data are IID. Only the trimmed mean raises the accuracy clearly.
# Each arm has its best learning rate of 0.1, 0.3, 1 and 3, by the final test loss on the seeds 10 and 11. At 10, the
# median on two digits per worker ends at 0.53, three times the loss of the mean. The clipping radius is not tuned.
title: One stuck worker, and what robust mixing costs on non-IID data
repeats: 5
until: {time_s: 20}
workers: 10
problem:
  model: {name: logistic}
  data: {name: digits, partition: {name: classes, per_worker: 2}}
  batch_size: 10
optimizer: {learning_rate: 3}
compute: {time_s: 0.1}
network: {latency_s: 0, bandwidth_bytes_per_s: null}
byzantine: [{name: stuck, workers: [0]}]
probe: {every_s: 0.5}
arms:
  mean:
    algorithm: {name: dpsgd}
    byzantine: []
  mean_stuck:
    algorithm: {name: dpsgd}
    optimizer: {learning_rate: 1}
  median:
    algorithm: {name: dpsgd, aggregate: median}
    byzantine: []
  median_stuck:
    algorithm: {name: dpsgd, aggregate: median}
  median_iid:
    algorithm: {name: dpsgd, aggregate: median}
    problem: {data: {partition: {name: iid}}}
    byzantine: []
  trimmed_stuck:
    algorithm: {name: dpsgd, aggregate: {name: trimmed_mean, trim: 1}}
  clipping_stuck:
    algorithm: {name: dpsgd, aggregate: {name: clipping, radius: 0.3}}
  averaging_stuck:
    algorithm: {name: dpsgd}
    problem: {model: {name: average, values: {linspace: [0, 90]}}, data: null, batch_size: null}
    optimizer: null
