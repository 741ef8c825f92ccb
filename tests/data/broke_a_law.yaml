# Shrunken scenarios that have broken a law of tests/support/laws.py. `exception` is the law's reason not to apply.
# Keys that all of them share are merged from the first.

a_late_crash_reordered_the_starts:
  law: "null"
  scenario: &plain
    seed: 1
    workers: 4
    until: {time_s: 2.0}
    problem: {model: {name: quadratic, dim: 4, optimum: {distribution: norm}, gradient_noise: 0.2}}
    optimizer: {learning_rate: 0.05}
    compute: {time_s: 0.125}
    network: {latency_s: 0.01, bandwidth_bytes_per_s: 500, sharing: fifo}
    probe: {every_s: 0.25, recovery: false}
    dtype: float64
    arms: {arm: {algorithm: {name: gosgd_push, push_probability: 1}}}

a_timeout_dropped_messages_on_their_way:
  law: "null"
  scenario:
    <<: *plain
    network: {latency_s: 0.01, jitter_s: {distribution: expon, scale: 0.2}}
    arms: {arm: {algorithm: {name: dpsgd, timeout_s: 0.05}}}

a_third_phase_skipped_the_schedule:
  law: schedule
  scenario:
    <<: *plain
    compute: {time_s: 0.125, stragglers: [{workers: [0], factor: 3}]}
    network: {}
    arms:
      arm:
        algorithm:
          name: phases
          phases:
            - {algorithm: {name: gosgd_push, push_probability: 0.4}, until: {steps: 6}}
            - {algorithm: {name: gosgd_push, push_probability: 0.4}, until: {steps: 12}}
            - {algorithm: {name: allreduce}}

the_next_round_was_billed:
  law: bills
  scenario: {<<: *plain, arms: {arm: {algorithm: {name: dpsgd}}}}

a_cut_link_was_billed:
  law: cut_link
  scenario: {<<: *plain, arms: {arm: {algorithm: {name: dpsgd}}}}

regrouping_counted_as_goodput:
  law: goodput
  scenario:
    <<: *plain
    faults: [{name: failures, mean_time_to_failure_s: 4.0, repair_s: 0.25}]
    heartbeat_timeout_s: 0.01
    regroup_s: 0.25
    arms: {arm: {algorithm: {name: allreduce}}}

a_server_saw_the_order_of_simultaneous_steps:
  law: renumber
  scenario:
    <<: *plain
    seed: 235798
    workers: 2
    compute: {time_s: 0.125, stragglers: [{workers: [0], factor: 2}]}
    network: {}
    arms: {arm: {algorithm: {name: decoupled_diloco, period: 2, quorum: 1}}}

a_timeout_outlasted_the_detector:
  law: "null"
  scenario:
    <<: *plain
    seed: 280075
    workers: 6
    network: {partitions: [{from_s: 0.0, until_s: 0.7, groups: [[0, 1, 2], [3, 4, 5]]}]}
    heartbeat_timeout_s: 0.01
    arms: {arm: {algorithm: {name: dpsgd}}}

overlapping_workers_ran_ahead_of_the_schedule:
  law: schedule
  scenario:
    <<: *plain
    compute: {time_s: 0.125, stragglers: [{workers: [0, 1], factor: 2.5}]}
    network: {}
    arms: {arm: {algorithm: {name: osgp, overlap: 3}}}

a_chain_ended_at_unequal_steps:
  law: cut
  exception: some workers end a round ahead
  scenario:
    <<: *plain
    workers: 6
    topology: chain
    network:
      latency_s:
        matrix:
          - [0, 0.01, 0.03, 0.45, 0.45, 0.45]
          - [0.01, 0, 0.01, 0.03, 0.03, 0.45]
          - [0.03, 0.01, 0, 0.03, 0.01, 0.45]
          - [0.45, 0.01, 0.01, 0, 0.03, 0.03]
          - [0.45, 0.03, 0.03, 0.03, 0, 0.01]
          - [0.03, 0.01, 0.03, 0.45, 0.45, 0]
    arms: {arm: {algorithm: {name: dpsgd}}}
