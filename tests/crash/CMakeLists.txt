# Storage layers on simulated disks that crash.
add_executable(test_raftlog_crash test_raftlog_crash.c)
target_link_libraries(test_raftlog_crash PRIVATE raftlog sim_disk
                      PkgConfig::CMOCKA)
add_test(NAME crash/raftlog COMMAND test_raftlog_crash)
set_tests_properties(crash/raftlog PROPERTIES LABELS crash TIMEOUT 300)

# Every disk state that a crash can leave after each operation of a workload
# (enumerate.c). Bounded here; for more, run
# crash_enumerate --whole 12 --random 200 --second 4
add_executable(crash_enumerate enumerate.c crash_states.c log_model.c
               chain_model.c crash_log.c crash_snapshot.c crash_receive.c
               crash_install.c crash_data_dir.c crash_persist.c persist_model.c
               crash_restore.c crash_follow.c crash_batches.c batch_model.c)
target_link_libraries(crash_enumerate PRIVATE cli_backup node_daemon sim_disk)
set(crash_bounds --whole 7 --random 12 --second 128)
# These tests check only every n-th point of the longest workloads; scripts/stress checks all.
if(CONCORDKV_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Coverage")
  list(APPEND crash_bounds --every 9)
  set(points_log --every 17)
  set(points_persist --every 37)
  set(points_together --every 29)
else()
  set(points_persist --every 3)
  set(points_together --every 7)
endif()
foreach(workload log snapshot receive install data_dir persist streams restore
        follow sizes)
  add_test(NAME crash/states/${workload}
           COMMAND crash_enumerate ${crash_bounds} ${points_${workload}} ${workload})
  set_tests_properties(crash/states/${workload} PROPERTIES LABELS crash
                       TIMEOUT 300)
endforeach()

# Each single I/O error and failed allocation (inject.h), or every n-th.
set(inject_step 1)
if(CONCORDKV_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Coverage")
  set(inject_step 4)
endif()
add_executable(fault_injection inject.c inject_log.c inject_snapshot.c inject_data_dir.c
               inject_persist.c persist_model.c inject_batches.c batch_model.c)
target_link_libraries(fault_injection PRIVATE node_daemon persist fault_file fault_alloc
                      fault_call)
add_test(NAME crash/inject
         COMMAND fault_injection --step ${inject_step} log log-again chain chain-read
                 receive data_dir streams)
math(EXPR persist_step "2 * ${inject_step} + 1")
add_test(NAME crash/inject/persist
         COMMAND fault_injection --step ${persist_step} persist persist-again)
set_tests_properties(crash/inject crash/inject/persist PROPERTIES LABELS crash
                     TIMEOUT 300)

# The library's log with its snapshot and a backup.
add_test(NAME crash/states/together
         COMMAND crash_enumerate ${crash_bounds} ${points_together} together)
math(EXPR together_step "6 + ${inject_step}")
add_test(NAME crash/inject/together
         COMMAND fault_injection --step ${together_step} together)
set_tests_properties(crash/states/together crash/inject/together PROPERTIES
                     LABELS crash TIMEOUT 300)

# The library's batches (batch_model.h), in the same two ways and on real disks.
add_test(NAME crash/batches/states
         COMMAND crash_enumerate ${crash_bounds} ${points_together} batches)
add_test(NAME crash/batches/inject
         COMMAND fault_injection --step ${inject_step} batches)
add_executable(test_batches test_batches.c batch_model.c persist_model.c
               ${CMAKE_SOURCE_DIR}/tests/lib/small_disk.c)
target_link_libraries(test_batches PRIVATE cli_backup power_disk PkgConfig::CMOCKA)
foreach(mode kill power full_disk salvage)
  add_test(NAME crash/batches/${mode} COMMAND test_batches ${mode})
endforeach()
foreach(name states inject kill power full_disk salvage)
  set_tests_properties(crash/batches/${name} PROPERTIES LABELS crash TIMEOUT 300
                       SKIP_RETURN_CODE 77)
endforeach()

# Damage at each offset (inject_offsets.c), here at every n-th.
add_executable(inject_offsets inject_offsets.c crash_states.c log_model.c
               chain_model.c)
target_link_libraries(inject_offsets PRIVATE raftlog snapshot sim_disk)
if(CONCORDKV_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Coverage")
  set(offset_step 4001)
else()
  set(offset_step 101)
endif()
add_test(NAME crash/offsets COMMAND inject_offsets --step ${offset_step})
set_tests_properties(crash/offsets PROPERTIES LABELS crash TIMEOUT 300)

# Power failures of a real file system. Skipped without root and loop devices.
add_executable(crash_test_power test_power.c power_child.c
               ${CMAKE_SOURCE_DIR}/tests/sim/sim_random.c)
target_link_libraries(crash_test_power PRIVATE raftlog snapshot power_disk)
add_test(NAME crash/power COMMAND crash_test_power)
set_tests_properties(crash/power PROPERTIES LABELS crash TIMEOUT 300
                     SKIP_RETURN_CODE 77)

add_executable(crash_test_power_sync test_power_sync.c power_child.c
               ${CMAKE_SOURCE_DIR}/tests/sim/sim_random.c)
target_link_libraries(crash_test_power_sync PRIVATE raftlog snapshot power_disk)
add_test(NAME crash/power_sync COMMAND crash_test_power_sync)
set_tests_properties(crash/power_sync PROPERTIES LABELS crash TIMEOUT 300
                     SKIP_RETURN_CODE 77)

# The embedding library with threads, killed or cut off from power
# (stress_persist.c); briefly as a test, for hours by scripts/stress.
add_executable(stress_persist stress_persist.c persist_model.c
               ${CMAKE_SOURCE_DIR}/tests/sim/sim_random.c)
target_link_libraries(stress_persist PRIVATE persist power_disk)
add_test(NAME crash/persist_kill COMMAND stress_persist 8)
add_test(NAME crash/persist_power COMMAND stress_persist 6 1 ext4)
set_tests_properties(crash/persist_kill crash/persist_power PROPERTIES
                     LABELS crash TIMEOUT 300 SKIP_RETURN_CODE 77)

# The same on simulated disks that crash, by random steps.
add_executable(test_persist_crash test_persist_crash.c persist_model.c)
target_link_libraries(test_persist_crash PRIVATE persist raftlog snapshot sim_disk
                      PkgConfig::CMOCKA)
add_test(NAME crash/persist COMMAND test_persist_crash)
set_tests_properties(crash/persist PROPERTIES LABELS crash TIMEOUT 300)

# The library on a full disk. Under the thread sanitizer, those named library_* take minutes.
add_library(full_disk OBJECT full_disk.c)
target_link_libraries(full_disk PUBLIC persist PkgConfig::CMOCKA)
target_link_options(full_disk INTERFACE LINKER:--wrap=file_free_bytes
                    LINKER:--wrap=ioctl)
foreach(name persist_full_disk library_reserve library_volume library_quota)
  add_executable(test_${name} test_${name}.c ${CMAKE_SOURCE_DIR}/tests/lib/small_disk.c)
  target_link_libraries(test_${name} PRIVATE full_disk)
  add_test(NAME crash/${name} COMMAND test_${name})
  set_tests_properties(crash/${name} PROPERTIES LABELS crash TIMEOUT 600
                       SKIP_RETURN_CODE 77)
endforeach()

add_executable(test_salvage_library test_salvage_library.c)
target_link_libraries(test_salvage_library PRIVATE cli_backup fault_file
                      PkgConfig::CMOCKA)
add_test(NAME crash/salvage_library COMMAND test_salvage_library)

# Random programs that use only the library's header (programs.c).
add_executable(programs programs.c program.c program_batches.c
               program_disk.c program_handles.c
               program_host.c program_load.c program_log.c program_map.c
               program_snapshots.c program_writers.c
               ${CMAKE_SOURCE_DIR}/tests/lib/small_disk.c
               ${CMAKE_SOURCE_DIR}/tests/sim/sim_random.c)
target_link_libraries(programs PRIVATE concordkv::persist-static util)
foreach(name clock_gettime pthread_cond_timedwait pwritev2 rename unlink fsync
        fdatasync statvfs)
  target_link_options(programs PRIVATE LINKER:--wrap=${name})
endforeach()
add_test(NAME crash/programs COMMAND programs -n 20 $<TARGET_FILE:concordctl>)
add_test(NAME crash/programs_full_disk
         COMMAND programs -s 101 -n 20 -f $<TARGET_FILE:concordctl>)
set_tests_properties(crash/salvage_library crash/programs crash/programs_full_disk
                     PROPERTIES LABELS crash TIMEOUT 600 SKIP_RETURN_CODE 77)

# The longest start early, so that none runs alone at the end.
set_tests_properties(crash/states/log crash/states/persist crash/inject/persist
                     crash/persist crash/library_volume PROPERTIES COST 50
                     TIMEOUT 600)

get_directory_property(tests TESTS)
set_tests_properties(${tests} PROPERTIES ENVIRONMENT ${keep_memory})

label_tiers()
