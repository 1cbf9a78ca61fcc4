/* Coverage points: states that a set of runs must reach to count as a test.
 * They are observed outside the product: in disk operations, messages, event
 * lines and the status of nodes. */
#ifndef TESTS_SIM_SIM_COVER_H
#define TESTS_SIM_SIM_COVER_H

#include <stdbool.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* clang-format off */
#define SIM_COVER_LIST(X) \
    X(process_crash) \
    X(power_failure) \
    X(crash_leader) \
    X(crash_in_open) \
    X(crash_in_stop) \
    X(crash_of_all) \
    X(crash_after_vote) \
    X(crash_at_hardstate) \
    X(crash_at_watermark) \
    X(crash_log_submitted) \
    X(crash_log_durable) \
    X(crash_at_segment_switch) \
    X(crash_at_segment_fill) \
    X(crash_at_manifest) \
    X(crash_at_snapshot_file) \
    X(crash_in_install) \
    X(crash_at_unlink) \
    X(crash_after_ack) \
    X(crash_after_forward) \
    X(crash_after_leader_lost) \
    X(crash_after_timeout_now) \
    X(crash_after_truncation) \
    X(crash_new_leader) \
    X(write_lost) \
    X(write_torn) \
    X(sector_spoiled) \
    X(name_lost) \
    X(tail_cut) \
    X(partition) \
    X(partition_one_way) \
    X(partition_leader) \
    X(link_break) \
    X(pause) \
    X(pause_leader) \
    X(pause_skipped) \
    X(node_busy) \
    X(node_starved) \
    X(packet_too_large) \
    X(packet_lost) \
    X(connection_timed_out) \
    X(link_thin) \
    X(sickness_returned) \
    X(disk_stall) \
    X(memory_refused) \
    X(transaction_refused_at_limit) \
    X(script_refused_at_limit) \
    X(disk_full) \
    X(disk_full_refused) \
    X(disk_error) \
    X(disk_error_in_open) \
    X(corruption_refused) \
    X(corruption_repaired) \
    X(corruption_harmless) \
    X(clock_jump) \
    X(hostile_drop) \
    X(hostile_double) \
    X(hostile_reorder) \
    X(clean_stop) \
    X(leader_elected) \
    X(leader_loss_confirmed) \
    X(leader_silence_confirmed) \
    X(leadership_transferred) \
    X(log_truncated) \
    X(log_rotated) \
    X(log_frame_compressed) \
    X(log_frame_left_plain) \
    X(log_segments_mixed) \
    X(log_released) \
    X(log_read_back) \
    X(log_reset) \
    X(snapshot_taken) \
    X(snapshots_merged) \
    X(vote_while_loading) \
    X(ack_in_start_load) \
    X(crash_in_start_load) \
    X(start_load_failed) \
    X(snapshot_installed) \
    X(snapshot_fetch_started) \
    X(snapshot_fetch_ended) \
    X(backlog_skipped) \
    X(message_compressed) \
    X(write_forwarded) \
    X(write_retried) \
    X(read_on_follower) \
    X(read_before_write) \
    X(read_stale) \
    X(stale_refused) \
    X(key_swept) \
    X(read_settled) \
    X(leader_clock_ahead) \
    X(leader_clock_outvoted) \
    X(clock_rewound) \
    X(suspend) \
    X(long_queue) \
    X(written_in_dispute) \
    X(transaction_executed) \
    X(transaction_broken) \
    X(watch_at_once_on_leader) \
    X(watch_at_once_on_follower) \
    X(watch_at_once_in_failover) \
    X(watch_at_once_broken_by_same_value) \
    X(wait_answered) \
    X(wait_timed_out) \
    X(transfer_answered) \
    X(outcome_unknown) \
    X(answer_clusterdown) \
    X(client_gave_up) \
    X(persisted_before_durable) \
    X(acknowledged_at_risk) \
    X(entries_lost) \
    X(voting_suspended) \
    X(voting_resumed) \
    X(commit_before_own_disk) \
    X(commit_before_leader) \
    X(read_of_offer) \
    X(member_added) \
    X(member_promoted) \
    X(member_demoted) \
    X(member_removed) \
    X(state_verified) \
    X(large_value) \
    X(packed_written) \
    X(tree_of_hash) \
    X(tree_of_list) \
    X(tree_of_set) \
    X(tree_of_zset) \
    X(tree_of_stream) \
    X(tree_removed) \
    X(field_expired) \
    X(tree_expired) \
    X(tree_overwritten) \
    X(collection_read) \
    X(collection_poll_checked) \
    X(store_checked) \
    X(entry_paused) \
    X(crash_in_entry) \
    X(install_in_entry) \
    X(elements_installed) \
    X(attempt_empty) \
    X(waiter_defers) \
    X(waiter_timed_out) \
    X(waiter_served_in_new_term) \
    X(waiter_at_install) \
    X(crash_after_pop) \
    X(cut_after_pop) \
    X(job_put_back) \
    X(job_lost_with_node) \
    X(job_read_again) \
    X(job_claimed) \
    X(job_acknowledged) \
    X(script_applied) \
    X(token_repeated) \
    X(mirror_compared) \
    X(mirror_compacted) \
    X(script_undone) \
    X(script_killed) \
    X(script_confirmed_by_round) \
    X(script_confirmed_by_entry) \
    X(poll_tried) \
    X(unlogged_result_forwarded) \
    X(leader_changed_in_trial) \
    X(message_delivered) \
    X(subscriber_closed) \
    X(read_at_new_term) \
    X(minority_has_leader) \
    X(minority_has_source) \
    X(served_without_node) \
    X(served_after_overload) \
    X(overload_timed_out) \
    X(elected_on_slow_disks) \
    X(elected_on_slow_links) \
    X(damaged_in_partition) \
    X(damaged_among_changes) \
    X(damaged_with_gateway) \
    X(one_node) \
    X(five_nodes) \
    X(life_grown) \
    X(life_shrunk) \
    X(life_shrunk_to_one) \
    X(life_number_reused) \
    X(life_replaced) \
    X(life_replaced_twice) \
    X(life_two_disks_lost) \
    X(life_majority_lost) \
    X(life_restored) \
    X(life_removal_refused) \
    X(life_loss_in_change) \
    X(life_founder_lost) \
    X(life_repair) \
    X(life_repair_of_first_node) \
    X(life_stray) \
    X(life_stray_halted) \
    X(life_crash_in_entering) \
    X(life_unknown_peer_accepted) \
    X(gateway_reply) \
    X(gateway_failover) \
    X(gateway_moved_nearer) \
    X(gateway_left_lagging) \
    X(gateway_on_two_nodes) \
    X(gateway_repeated) \
    X(gateway_recovered) \
    X(gateway_unknown) \
    X(gateway_batch) \
    X(gateway_folded) \
    X(gateway_read_stored) \
    X(gateway_read_refused) \
    X(gateway_read_recovered) \
    X(gateway_read_confirmed) \
    X(gateway_direct_batch_split) \
    X(gateway_cache_hit) \
    X(gateway_large_reply) \
    X(gateway_watch_kept) \
    X(gateway_pipe_served) \
    X(gateway_given_up) \
    X(gateway_client_killed) \
    X(gateway_returned) \
    X(gateway_frozen) \
    X(gateway_stopped) \
    X(gateway_died) \
    X(gateway_session_lost) \
    X(gateway_lone_fault) \
    X(gateway_served_by_majority) \
    X(gateway_follower_isolated) \
    X(gateway_served_after_overload) \
    X(gateway_subscriber_closed) \
    X(volumes_sized_own) \
    X(volumes_sized_shared) \
    X(volumes_sized_quota) \
    X(volumes_enospc) \
    X(volumes_edquot) \
    X(volumes_leader_full) \
    X(volumes_followers_full) \
    X(volumes_write_uncommitted) \
    X(volumes_full_deleted) \
    X(volumes_full_flushed) \
    X(volumes_full_restarted) \
    X(volumes_full_follower_returned) \
    X(volumes_writes_resumed) \
    X(volumes_failed_job_rests) \
    X(volumes_short_absence) \
    X(volumes_snapshot_fetched) \
    X(volumes_backup_after_restart) \
    X(volumes_backup_given_up) \
    X(volumes_deletion_undone) \
    X(volumes_log_small) \
    X(sick_latency_checked) \
    X(sick_page_read) \
    X(sick_leader_stuck) \
    X(sick_leader_slow) \
    X(sick_leader_replaced) \
    X(leaders_successor_checked) \
    X(leaders_priority_moved) \
    X(leaders_full_replaced) \
    X(leaders_slow_replaced) \
    X(damage_newest_deleted) \
    X(damage_tail_zeroed) \
    X(damage_voting_suspended) \
    X(damage_deletion_noticed) \
    X(damage_healed_alone) \
    X(damage_healed_on_all) \
    X(damage_healing_interrupted)
/* clang-format on */

enum sim_cover_point {
#define SIM_COVER_ENUM(name) SIM_COVER_##name,
    SIM_COVER_LIST(SIM_COVER_ENUM)
#undef SIM_COVER_ENUM
        SIM_COVER_N
};

enum sim_mode {
    SIM_FAULTS,
    SIM_LIVES,
    SIM_GATEWAY,
    SIM_VOLUMES,
    SIM_SICK,
    SIM_LEADERS,
    SIM_DAMAGE,
    SIM_OVERLOAD /* has the course and the points of SIM_FAULTS */
};

#define COVER(name) (sim_cover_counts[SIM_COVER_##name]++)

/* Counted over all runs of the process. */
extern uint64_t sim_cover_counts[SIM_COVER_N];

const char *sim_cover_name(enum sim_cover_point point);
/* Whether no point was missed. Each mode needs only its own points: those named
 * life_, gateway_, volumes_, sick_, leaders_ or damage_, or else the others. */
bool sim_cover_is_complete(enum sim_mode mode);
/* Print the table, and on err the points that were missed. */
void sim_cover_report(enum sim_mode mode, FILE *out, FILE *err);

#endif
