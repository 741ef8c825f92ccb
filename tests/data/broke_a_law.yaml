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

the_faster_part_of_a_split_chain_ran_ahead:
  law: schedule
  scenario:
    <<: *plain
    topology: chain
    compute: {time_s: 0.125, stragglers: [{workers: [0], factor: 3}]}
    network: {}
    faults: [{name: crash, workers: [1], at_s: 0.5}]
    arms: {arm: {algorithm: {name: hop, timeout_s: 0.2}}}

a_returning_worker_gained_a_step_between_two_rounds:
  law: schedule
  scenario:
    <<: *plain
    seed: 601993
    topology: equi_dyn
    network: {}
    faults: [{name: churn, mean_up_s: 1.5, mean_down_s: 0.3, parameters: reset}]
    arms: {arm: {algorithm: {name: "support.drawn_parts:Twice", timeout_s: 0.7}}}

repeated_steps_were_no_work:
  law: schedule
  scenario:
    <<: *plain
    seed: 665212
    workers: 6
    network: {latency_s: 0.0625}
    faults: [{name: failures, mean_time_to_failure_s: 4.0, repair_s: 0.25}]
    arms: {arm: {algorithm: {name: sparta}}}

a_round_caught_up_with_repeated_steps:
  law: schedule
  scenario:
    <<: *plain
    seed: 48335
    workers: 6
    compute: {time_s: 0.125, stragglers: [{workers: [2], factor: 3.7}]}
    network: {latency_s: 0.0625, bandwidth_bytes_per_s: 200}
    faults: [{name: churn, mean_up_s: 1.5, mean_down_s: 0.3, parameters: reset}]
    heartbeat_timeout_s: 1.0
    arms: {arm: {algorithm: {name: local_sgd, period: 3, timeout_s: 0.7}}}

fast_workers_led_a_ring_by_two_periods:
  law: schedule
  scenario:
    <<: *plain
    topology: ring
    compute: {time_s: 0.125, stragglers: [{workers: [0], factor: 3.7}]}
    network: {}
    arms: {arm: {algorithm: {name: extra, local_steps: 5}}}

rennala_alone_counted_its_updates:
  law: schedule
  exception: "`rennala` alone counts its updates"
  scenario: {<<: *plain, workers: 1, network: {}, arms: {arm: {algorithm: {name: rennala, batch_gradients: 3}}}}

three_seeds_drew_the_same_peer:
  law: renumber
  exception: the algorithm draws at random
  scenario:
    <<: *plain
    seed: 896498
    workers: 3
    until: {time_s: 2.5}
    network: {latency_s: 0.2}
    probe: {every_s: 0.4, recovery: false}
    faults: [{name: crash, workers: [0], at_s: 0.5}]
    arms: {arm: {algorithm: {name: local_sgd, period: 3, timeout_s: 0.2, clients_per_round: 2}}}

a_long_timeout_replaced_a_default:
  law: "null"
  scenario:
    <<: *plain
    seed: 591910
    workers: 2
    network: {}
    arms: {arm: {algorithm: {name: "support.drawn_parts:Sparing"}}}

a_switch_averaged_the_moments_of_adam:
  law: cut
  exception: the switch averages the states of the optimizers
  scenario:
    <<: *plain
    workers: 2
    optimizer: {name: adamw, learning_rate: 0.05}
    arms: {arm: {algorithm: {name: local_sgd, period: 5, compression: {name: random_k, fraction: 0.07}}}}

a_butterfly_paired_workers_by_their_numbers:
  law: renumber
  exception: the algorithm arranges the workers by their numbers
  scenario: {<<: *plain, workers: 8, arms: {arm: {algorithm: {name: sparta, collective: rabenseifner}}}}

a_fast_worker_led_its_late_group:
  law: schedule
  scenario:
    <<: *plain
    seed: 745942
    workers: 3
    compute: {time_s: 0.125, stragglers: [{fraction: 0.5, factor: 2.5}]}
    network: {}
    arms: {arm: {algorithm: {name: moshpit, group_size: 2, period: 5, timeout_s: 0.2}}}

a_fast_worker_sat_out_some_rounds:
  law: schedule
  exception: a worker that sits out rounds waits for nobody
  scenario:
    <<: *plain
    seed: 745942
    workers: 3
    compute: {time_s: 0.125, stragglers: [{fraction: 0.5, factor: 2.5}]}
    network: {}
    arms: {arm: {algorithm: {name: moshpit, group_size: 2, period: 5, sit_out_probability: 0.3}}}

a_server_discarded_its_backlog_without_end:
  law: schedule
  exception: the run stops with an error, or diverges
  scenario:
    <<: *plain
    workers: 3
    network: {bandwidth_bytes_per_s: 100, sharing: fifo}
    arms: {arm: {algorithm: {name: ringmaster, delay_bound: 1, stop: false, timeout_s: 0.05}}}

# These break a law if a fault is planted that the fixed seeds would miss.

a_phase_forgets_the_moments_of_adam:
  law: cut
  scenario:
    <<: *plain
    optimizer: {name: adam, learning_rate: 0.05, schedule: {name: linear, over_steps: 40}}
    arms: {arm: {algorithm: {name: local_sgd, period: 3}}}

late_groups_foresee_a_crash:
  law: "null"
  scenario:
    <<: *plain
    seed: 2
    workers: 8
    until: {time_s: 12.0}
    compute: {time_s: 0.125, stragglers: [{workers: [3], factor: 20}]}
    network: {}
    probe: {every_s: 2, recovery: false}
    arms: {arm: {algorithm: {name: moshpit, group_size: 2, timeout_s: 0.25}}}

a_single_worker_lost_a_minibatch_in_a_switch:
  law: cut
  scenario: {<<: *plain, workers: 1, network: {}, arms: {arm: {algorithm: {name: gossipgrad}}}}

a_returned_worker_joined_a_mean_only_if_it_arrived_before_the_last:
  law: renumber
  scenario:
    <<: *plain
    seed: 264519
    workers: 3
    until: {time_s: 4.0}
    compute: {time_s: 0.125, stragglers: [{workers: [0], factor: 3.7}]}
    network: {}
    faults: [{name: crash, workers: [0], at_s: 0.5, back_after_s: 1.0e-09, parameters: kept}]
    heartbeat_timeout_s: 0.3
    arms: {arm: {algorithm: {name: "support.drawn_parts:Twice", timeout_s: 0.2}}}

nodes_consist_of_neighbouring_numbers:
  law: renumber
  exception: the algorithm arranges the workers by their numbers
  scenario: {<<: *plain, arms: {arm: {algorithm: {name: allreduce, collective: {name: nccl, workers_per_node: 2}}}}}

a_stale_model_entered_the_outer_momentum:
  law: late_return
  scenario: {<<: *plain, arms: {arm: {algorithm: {name: diloco, period: 4, outer: &outer {learning_rate: 0.7, momentum: 0.9}}}}}

gossip_passed_a_stale_model_to_the_outer_momentum:
  law: late_return
  scenario: {<<: *plain, arms: {arm: {algorithm: {name: slowmo, period: 4}}}}

an_outage_of_all_workers_erased_the_outer_momentum:
  law: freeze
  scenario: {<<: *plain, arms: {arm: {algorithm: {name: diloco, period: 4, outer: *outer}}}}

a_short_round_ignored_the_rate_of_the_server:
  law: short_round
  scenario: {<<: *plain, arms: {arm: {algorithm: {name: scaffold, period: 4, server_rate: 0.3}}}}

the_goodput_counted_late_fragments:
  law: always_late
  scenario: {<<: *plain, arms: {arm: {algorithm: {name: diloco, period: 4, outer: *outer, fragments: 2}}}}

each_disturbance_had_its_own_series:
  law: many_disturbances
  scenario: *plain

only_the_ring_of_a_baseline_was_named:
  law: slow_collective
  scenario: {<<: *plain, arms: {arm: {algorithm: {name: local_sgd, period: 4}}}}

a_short_outage_erased_the_steps_on_other_fragments:
  law: freeze
  scenario: {<<: *plain, arms: {arm: {algorithm: {name: diloco, period: 6, outer: *outer, fragments: 3}}}}

a_recovered_worker_stayed_in_the_wrong_call:
  law: schedule
  scenario:
    <<: *plain
    seed: 821865
    workers: 6
    topology: one_peer_exponential
    network: {bandwidth_bytes_per_s: 500, sharing: fifo, efficiency: 0.7, message_bytes: 100}
    faults: [{name: failures, mean_time_to_failure_s: 4.0, repair_s: 0.25}]
    arms: {arm: {algorithm: {name: "support.drawn_parts:Twice"}}}
