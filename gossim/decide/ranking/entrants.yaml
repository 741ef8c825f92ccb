# The built-in entrants of `gossim rank`, before `grids` in benchmarks.yaml are applied. A learning rate given here is
# the centre of the tuning grid. A stored ranking continues only if its entrants are unchanged here.
acid: {topology: ring}
adpsgd: {topology: ring}
async_local_sgd: {algorithm: {local_steps: 5}}
choco: {algorithm: {compression: {name: top_k, fraction: 0.05}, consensus_step: 0.3}, topology: ring}
d2: {topology: {name: ring, mixing: lazy}}
decentlam: {topology: ring}
decoupled_diloco: {algorithm: {period: 5, quorum: 4, grace_s: 0.1}}
demo: {optimizer: {learning_rate: 0.02}}
diloco: {algorithm: {period: 5, outer: {learning_rate: 0.7, momentum: 0.9, nesterov: true}}}
dpsgd: {topology: ring}
dynamic_averaging: {algorithm: {threshold: 0.5, estimate: linear}}
easgd: {algorithm: {period: 5, moving_rate: 0.1125}}
epidemic: {algorithm: {peers: 1}}
event_triggered: {algorithm: {threshold: 0.5}, topology: ring}
exact_diffusion: {topology: ring}
extra: {topology: ring}
fedasync: {algorithm: {local_steps: 5}}
fedbuff: {algorithm: {local_steps: 5, buffer: 4}}
gosgd_pull: {algorithm: {pull_probability: 0.2}}
gosgd_push: {algorithm: {push_probability: 0.2}}
gossip_pga: {algorithm: {period: 5}, topology: ring}
gradient_tracking: {topology: ring}
hierarchical: {algorithm: {group_size: 4, push_probability: 0.2}}
hop: {topology: ring}
local_sgd: {algorithm: {period: 5}}
moshpit: {algorithm: {group_size: 2}}
noloco: {algorithm: {period: 5}}
osgp: {topology: one_peer_exponential}
prague: {algorithm: {group_size: 2}}
qg_dsgdm: {topology: ring}
relay_sgd: {topology: ring}
rennala: {algorithm: {batch_gradients: 8}}
ringmaster: {algorithm: {delay_bound: 16}}
scaffold: {algorithm: {period: 5}}
sgd: {workers: 1}
sgp: {topology: one_peer_exponential}
slowmo: {algorithm: {period: 5}, topology: ring}
ssp: {algorithm: {staleness: 4}}
swift: {topology: ring}
timed_local_sgd: {algorithm: {period_s: 0.2}}

# Entrants with a fixed momentum. They run only if they are named.
allreduce_momentum: {algorithm: {name: allreduce}, optimizer: {momentum: 0.9, learning_rate: 0.05}}
dpsgd_momentum: {algorithm: {name: dpsgd}, topology: ring, optimizer: {momentum: 0.9, learning_rate: 0.05}}
gosgd_push_momentum: {algorithm: {name: gosgd_push, push_probability: 0.2}, optimizer: {momentum: 0.9, learning_rate: 0.05}}
