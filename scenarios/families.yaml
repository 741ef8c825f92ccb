# Ten decentralized algorithms and synchronous SGD on eight workers with one straggler, all with the same learning rate.
# Look at the table. The straggler delays all algorithms that wait for neighbours, because it is the neighbour of some
# worker; `hop` only postpones the delay. Algorithms that never wait use the full speed of the cluster. Then compare
# what this costs in bytes sent and consensus distance. For local steps and parameter servers, see
# families_local_steps.yaml.
title: Ten ways to gossip, with one straggler
repeats: 3
until: {time_s: 30}
target: {test_loss: 0.25}
workers: 8
problem:
  model: {name: mlp, hidden: [128]}
  data: {name: digits, partition: iid}
  batch_size: 20
optimizer: {learning_rate: 0.3}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
  stragglers: [{workers: [7], factor: 5}]
network:
  latency_s: 0.005
  bandwidth_bytes_per_s: 1.25e7
  sharing: fair
topology: {name: ring}
probe: {every_s: 1.0}
arms:
  allreduce: {algorithm: {name: allreduce}}
  dpsgd: {algorithm: {name: dpsgd}}
  hop: {algorithm: {name: hop, backup: 1, gap: 8}}
  gossip_pga: {algorithm: {name: gossip_pga, period: 10}}
  choco: {algorithm: {name: choco, compression: {name: top_k, fraction: 0.05}, consensus_step: 0.3}}
  sgp: {algorithm: {name: sgp}, topology: {name: one_peer_exponential}}
  osgp: {algorithm: {name: osgp}, topology: {name: one_peer_exponential}}
  adpsgd: {algorithm: {name: adpsgd}}
  acid: {algorithm: {name: acid}}
  gosgd_push: {algorithm: {name: gosgd_push, push_probability: 0.1}}
  epidemic: {algorithm: {name: epidemic, peers: 1}, topology: {name: complete}}
