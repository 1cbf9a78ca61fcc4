# The deterministic simulator (README.md): the layers up to node/service unchanged, on simulated
# disks, network and time.
add_library(sim_disk STATIC sim_random.c sim_clock.c sim_inode.c sim_disk.c
            sim_file.c sim_volume.c)
target_link_libraries(sim_disk PUBLIC util)

function(sim_unit name)
  add_executable(${name} ${name}.c)
  target_link_libraries(${name} PRIVATE ${ARGN} PkgConfig::CMOCKA)
  add_test(NAME sim/${name} COMMAND ${name})
  set_tests_properties(sim/${name} PROPERTIES LABELS "unit;sim" TIMEOUT 300)
endfunction()

sim_unit(test_sim_disk sim_disk)

sim_unit(test_linear bench_check sim_disk)

# Everything of a simulated cluster but its main programs.
add_library(sim STATIC sim.c sim_node.c sim_node_io.c sim_node_pause.c sim_net.c
            sim_client.c sim_history.c sim_ttl.c sim_timestamp.c
            sim_transaction.c sim_script.c sim_once.c sim_mirror.c sim_admin.c sim_check.c sim_data_loss.c
            sim_failpoint.c sim_fault.c sim_cover.c sim_plan.c sim_lives.c
            sim_daemon.c sim_transport.c sim_restore.c sim_model.c
            sim_collection.c sim_collection_draw.c sim_queue.c sim_worker.c
            sim_space.c sim_space_check.c sim_space_load.c sim_space_plan.c
            sim_gateway.c sim_cache.c sim_wire.c sim_user.c sim_user_plan.c
            sim_user_check.c sim_refusal.c sim_time.c sim_path.c sim_sick.c
            sim_witness.c sim_leadership.c sim_damage.c sim_liveness.c
            sim_guest.c sim_overload.c sim_shortcut.c)
# sim_disk after the layers and before util: it implements util/file.h.
target_link_libraries(sim PUBLIC bench_check cli_backup gateway_check node_daemon
                      cost_check store_check sim_disk)
# These bypass util/file.h and node_io; sim_NAME takes their place.
foreach(name getrandom getentropy inspect_is_dir)
  target_link_options(sim PUBLIC
                      LINKER:--wrap=${name},--defsym=__wrap_${name}=sim_${name})
endforeach()
# sim_overload.c, sim_refusal.c, sim_shortcut.c, sim_time.c and sim_ttl.c observe these.
foreach(name cluster_time_now cluster_time_received replica_stage writes_set_time
        leader_propose writes_tried oom_refuses command_lrem machine_estimate
        scan_work_applied stored_read_submit request_read_instead recovery_resolve
        attachment_confirm forward_split)
  target_link_options(sim PUBLIC LINKER:--wrap=${name})
endforeach()
# Nothing else names a function of sim_shortcut.c.
target_link_options(sim PUBLIC LINKER:--undefined=__wrap_forward_split)
sim_unit(test_rounds sim)
add_executable(sim_run sim_run.c)
target_link_libraries(sim_run PRIVATE sim)
add_executable(sim_scenario sim_scenario.c sim_scenario_ops.c
               sim_scenario_damage.c sim_scenario_gateway.c sim_scenario_sick.c)
target_link_libraries(sim_scenario PRIVATE sim)

file(GLOB scenarios CONFIGURE_DEPENDS scenarios/*.txt)
foreach(scenario ${scenarios})
  get_filename_component(name ${scenario} NAME_WE)
  add_test(NAME sim/scenario/${name} COMMAND sim_scenario ${scenario})
  set_tests_properties(sim/scenario/${name} PROPERTIES LABELS sim TIMEOUT 300)
endforeach()

# One seed, one history; then random seeds. Both print what they did.
add_test(NAME sim/replay COMMAND sim_run --twice --runs 40 --from-seed 1)
set_tests_properties(sim/replay PROPERTIES LABELS sim TIMEOUT 900)
# A sanitizer is several times slower: fewer seeds, and no demand on coverage.
if(CONCORDKV_SANITIZE)
  set(sim_runs 30)
  set(sim_lives 15)
  set(sim_gateway 15)
  set(sim_sick 4)
  set(sim_volumes 4)
  set(sim_cover --no-cover)
else()
  set(sim_runs 300)
  set(sim_lives 120)
  set(sim_gateway 150)
  set(sim_sick 40)
  set(sim_volumes 72)
  set(sim_cover)
  # The first seeds are in the quick tier, and sim/random continues after them.
  add_test(NAME sim/random_first COMMAND sim_run --runs 200 --from-seed 1 --no-cover)
  set_tests_properties(sim/random_first PROPERTIES LABELS sim TIMEOUT 900 COST 120)
endif()
if(CMAKE_BUILD_TYPE STREQUAL "Coverage")
  set(sim_runs 50)
endif()
add_test(NAME sim/random
         COMMAND sim_run --runs ${sim_runs} --from-seed 201 ${sim_cover})
add_test(NAME sim/lives
         COMMAND sim_run --lives --runs ${sim_lives} --from-seed 1 ${sim_cover})
add_test(NAME sim/lives_replay COMMAND sim_run --lives --twice --runs 4)
add_test(NAME sim/gateway
         COMMAND sim_run --gateway --runs ${sim_gateway} --from-seed 1 ${sim_cover})
# These few seeds reach each coverage point more than once.
add_test(NAME sim/volumes
         COMMAND sim_run --volumes --runs ${sim_volumes} --from-seed 73 ${sim_cover})
add_test(NAME sim/sick
         COMMAND sim_run --sick --runs ${sim_sick} --from-seed 1 ${sim_cover})
add_test(NAME sim/leaders
         COMMAND sim_run --leaders --runs ${sim_sick} --from-seed 1 ${sim_cover})
add_test(NAME sim/damage
         COMMAND sim_run --damage --runs ${sim_sick} --from-seed 1 ${sim_cover})
add_test(NAME sim/combined
         COMMAND sim_run --gateway --sick --damage --runs ${sim_sick} --no-cover)
add_test(NAME sim/refused_pair COMMAND sim_run --damage --volumes --seed 1)
set_tests_properties(sim/refused_pair PROPERTIES PASS_REGULAR_EXPRESSION
                     "^cannot combine --volumes and --damage: [^\n]*\n$")
set_tests_properties(sim/damage sim/combined sim/refused_pair
                     PROPERTIES LABELS sim TIMEOUT 900)
set_tests_properties(sim/lives sim/lives_replay sim/gateway sim/sick sim/leaders
                     sim/volumes PROPERTIES LABELS sim TIMEOUT 900)
# COST: the longest tests start first.
set_tests_properties(sim/gateway PROPERTIES COST 120)
set_tests_properties(sim/random PROPERTIES LABELS sim TIMEOUT 1800 COST 900)

get_directory_property(tests TESTS)
set_tests_properties(${tests} PROPERTIES ENVIRONMENT ${keep_memory})

label_tiers()
