# Parts of longer tests, for `scripts/check quick` (tiers.cmake).
#
# quick_part(<name> <test> [ELECTIONS] CASES <case>...): the test quick/<name> runs these cases
# of cluster/<test>.py. The later tiers of scripts/check omit them from that test (lib/testbed.py).
function(quick_part name test)
  cmake_parse_arguments(PARSE_ARGV 2 part "" "" CASES)
  node_test(quick/${name} ${part_UNPARSED_ARGUMENTS} ${cluster}/${test}.py ${ctl} ${node}
            ${part_CASES})
  list(JOIN part_CASES " " cases)
  set_property(TEST cluster/${test} APPEND PROPERTY ENVIRONMENT "QUICK_CASES=${cases}")
endfunction()

quick_part(gateway test_gateway ELECTIONS CASES
           Failovers.test_gateway_faults_of_nodes_are_invisible
           Failovers.test_gateway_state_of_connections_survives_a_failover
           Failovers.test_gateway_continues_on_a_restored_cluster
           OneNode.test_gateway_looks_like_one_master)
quick_part(backup recovery CASES
           Recovery.test_backup_without_a_new_snapshot_has_all_writes
           Recovery.test_interrupted_backup_refuses_another_cluster_and_continues
           Recovery.test_restore_at_finds_each_valid_state_despite_damage)
quick_part(follow test_follow CASES
           Follow.test_mistake_after_a_failover_is_undone)
quick_part(backup_repair test_backup_copy CASES
           BackupCopy.test_repair_replaces_changed_bytes_but_never_spreads_damage)
quick_part(backup_trim test_backup_trim CASES
           Trim.test_lost_files_delete_nothing_and_old_histories_expire
           Trim.test_history_that_began_early_but_ended_late_stays
           Trim.test_chain_stays_while_its_successor_is_damaged_in_the_copy)
