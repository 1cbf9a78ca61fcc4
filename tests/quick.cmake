# Parts of longer tests, for `scripts/check quick` (tiers.cmake).
add_test(NAME quick/sim COMMAND sim_run --runs 200 --no-cover)
add_test(NAME quick/sim_gateway COMMAND sim_run --gateway --runs 150 --no-cover)
set_tests_properties(quick/sim quick/sim_gateway PROPERTIES LABELS quick TIMEOUT 600
                     COST 120 ENVIRONMENT ${keep_memory})

node_test(quick/gateway ELECTIONS ${cluster}/test_gateway.py ${ctl} ${node}
          Failovers.test_gateway_faults_of_nodes_are_invisible
          Failovers.test_gateway_state_of_connections_survives_a_failover
          Failovers.test_gateway_continues_on_a_restored_cluster
          OneNode.test_gateway_looks_like_one_master)
node_test(quick/backup ${cluster}/recovery.py ${ctl} ${node}
          Recovery.test_backup_without_a_new_snapshot_has_all_writes
          Recovery.test_interrupted_backup_refuses_another_cluster_and_continues
          Recovery.test_restore_at_finds_each_valid_state_despite_damage)
node_test(quick/follow ${cluster}/test_follow.py ${ctl} ${node}
          Follow.test_mistake_after_a_failover_is_undone)
node_test(quick/backup_repair ${cluster}/test_backup_copy.py ${ctl} ${node}
          BackupCopy.test_repair_replaces_changed_bytes_but_never_spreads_damage)
node_test(quick/backup_trim ${cluster}/test_backup_trim.py ${ctl} ${node}
          Trim.test_lost_files_delete_nothing_and_old_histories_expire
          Trim.test_history_that_began_early_but_ended_late_stays
          Trim.test_chain_stays_while_its_successor_is_damaged_in_the_copy)
