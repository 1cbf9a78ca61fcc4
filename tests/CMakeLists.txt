include(speed.cmake)
include(timed.cmake)
include(tiers.cmake)

# Fault injection (tests/lib/fault_file.h): the linker replaces the functions of
# util/file.h by wrappers.
add_library(fault_file OBJECT lib/fault_file.c)
foreach(name open lock read_at write_at sync write_back truncate fill reserve
        rename unlink make_dir sync_dir size exists free_bytes list queue_write queue_reap)
  target_link_options(fault_file INTERFACE -Wl,--wrap=file_${name})
endforeach()
# The same for the allocator, and for pread and pwritev2
# (tests/lib/fault_alloc.h, fault_call.h).
add_library(fault_alloc OBJECT lib/fault_alloc.c)
foreach(name malloc calloc realloc strdup posix_memalign free XXH3_createState
        XXH3_freeState LZ4F_createDecompressionContext
        LZ4F_freeDecompressionContext)
  target_link_options(fault_alloc INTERFACE -Wl,--wrap=${name})
endforeach()
target_link_libraries(fault_alloc PUBLIC PkgConfig::CONCORDKV_XXHASH
                      PkgConfig::CONCORDKV_LZ4)
add_library(fault_call OBJECT lib/fault_call.c)
target_link_options(fault_call INTERFACE -Wl,--wrap=pread
                    -Wl,--wrap=pwritev2)

include(unit/unit.cmake)

# The other tests are optimized, so their full debug information takes long to compile.
add_compile_options($<$<CONFIG:Release>:-g1>)

# Fuzz targets (tests/fuzz/fuzz.h), here with some thousand mutations of the golden files.
set(fuzz_libs_access service_fixture)
set(fuzz_libs_link_up service_fixture)
set(fuzz_libs_link_down gateway_check)
set(fuzz_libs_backup_log node_snapshots)
set(fuzz_libs_snapshot snapshot)
set(fuzz_libs_collection node_store)
set(fuzz_libs_resp node_command)
set(fuzz_libs_proposal node_command)
set(fuzz_libs_frame node_wire)
set(fuzz_libs_wire node_wire)
set(fuzz_libs_compressed node_wire)
set(fuzz_libs_summary node_report)
set(fuzz_libs_body raftlog)
set(fuzz_libs_raftlog raftlog sim_disk)
set(fuzz_libs_record cli_data)
set(fuzz_libs_rdb cli_data)
set(fuzz_libs_http node_net)
set(fuzz_libs_redis_conf dropin)
set(fuzz_libs_log_walk cli_inspect)
set(fuzz_libs_log_file cli_backup)
set(fuzz_libs_log_pack cli_backup)
set(fuzz_libs_data_dir node_daemon)
set(fuzz_libs_persist persist raftlog snapshot sim_disk)
foreach(name script pattern cjson cmsgpack struct bit)
  set(fuzz_libs_${name} script_host)
endforeach()
# Further seeds: golden files whose names do not begin with the target.
set(fuzz_more_data_dir golden/raftlog-*-hardstate golden/raftlog-*-identity
    golden/peers-* golden/members-*)
set(fuzz_more_log_walk golden/raftlog-*-segment)
set(fuzz_more_persist golden/stream-*-note-*)
set(fuzz_more_snapshot golden/stream-*-MANIFEST golden/stream-*.lz4)
set(fuzz_more_wire golden/configuration-*)
set(fuzz_runs 20000)
if(CONCORDKV_SANITIZE)
  set(fuzz_runs 4000)
endif()
file(GLOB fuzz_sources CONFIGURE_DEPENDS fuzz/fuzz_*.c)
foreach(source ${fuzz_sources})
  get_filename_component(target ${source} NAME_WE)
  string(REPLACE "fuzz_" "" name ${target})
  file(GLOB fuzz_seeds CONFIGURE_DEPENDS golden/${name}-* ${fuzz_more_${name}}
       fuzz/corpus/${name}/*)
  # Targets that do not include fuzz.h need its main.
  file(STRINGS ${source} has_main REGEX "tests/fuzz/fuzz.h")
  if(NOT has_main)
    list(APPEND source lib/fuzz_main.c)
  endif()
  add_executable(${target} ${source})
  target_link_libraries(${target} PRIVATE ${fuzz_libs_${name}})
  if(CONCORDKV_LIBFUZZER) # for scripts/stress
    target_compile_definitions(${target} PRIVATE FUZZ_LIBFUZZER)
    target_link_options(${target} PRIVATE -fsanitize=fuzzer)
    list(JOIN fuzz_seeds "," inputs)
    file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/${target}.seeds "${inputs}")
  endif()
  add_test(NAME fuzz/${name} COMMAND ${target} 1 ${fuzz_runs} ${fuzz_seeds})
  set_tests_properties(fuzz/${name} PROPERTIES LABELS fuzz TIMEOUT 300
                       ENVIRONMENT ${keep_memory})
endforeach()

# The tree itself: scripts that run in its root. Argument: the build.
file(GLOB tidy_scripts CONFIGURE_DEPENDS tidy/*.sh)
foreach(script ${tidy_scripts})
  get_filename_component(name ${script} NAME_WE)
  add_test(NAME tidy/${name} COMMAND ${script} ${CMAKE_BINARY_DIR}
           WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  set_tests_properties(tidy/${name} PROPERTIES LABELS tidy TIMEOUT 120)
endforeach()
add_test(NAME tidy/docs COMMAND tests/tidy/docs.py
         WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
set_tests_properties(tidy/docs PROPERTIES LABELS tidy TIMEOUT 60)
add_test(NAME tidy/timed COMMAND tests/tidy/timed.py
         WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
set_tests_properties(tidy/timed PROPERTIES LABELS tidy TIMEOUT 60)
add_test(NAME tidy/format COMMAND scripts/format --check
         WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
set_tests_properties(tidy/format PROPERTIES LABELS tidy TIMEOUT 400)

# The scripts themselves, on small projects and imitated systems.
foreach(name summary stress changed_tests first_command)
  add_test(NAME check/${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check/${name}.py)
  set_tests_properties(check/${name} PROPERTIES LABELS check TIMEOUT 300)
endforeach()

# The embeddable library as installed, and the programs of examples/persist.
set(embed_flags)
if(CONCORDKV_SANITIZE STREQUAL "address")
  set(embed_flags -fsanitize=address,undefined)
elseif(CONCORDKV_SANITIZE STREQUAL "thread")
  set(embed_flags -fsanitize=thread)
elseif(CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(embed_flags -fsanitize=undefined)
endif()
add_test(NAME embed/programs
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/embed/embed.sh ${CMAKE_BINARY_DIR}
                 ${embed_flags})
add_test(NAME embed/cmake
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/embed/cmake.sh)
set_tests_properties(embed/programs embed/cmake PROPERTIES LABELS embed
                     TIMEOUT 300)

# node_test(<name> [DISK] [ELECTIONS|DEFAULT_TIMEOUT] <command>...): a test that starts real
# nodes, under lib/isolate.c. Without DISK, their segments are small and in memory.
# Without DEFAULT_TIMEOUT, they wait for the full election timeout before they replace
# a silent leader. In cluster/ and quick/, that timeout is 2 s, unless the test has
# ELECTIONS or sets its own. Exit code 77: the test lacks a privilege.
add_executable(isolate lib/isolate.c)
execute_process(COMMAND sh -c "unshare -n true || unshare -rn true"
                RESULT_VARIABLE shares_network OUTPUT_QUIET ERROR_QUIET)
function(node_test name)
  cmake_parse_arguments(PARSE_ARGV 1 test "DISK;ELECTIONS;DEFAULT_TIMEOUT" "" "")
  set(variables PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/lib)
  # On a busy machine, only the full election timeout excludes unplanned elections.
  if(NOT test_DEFAULT_TIMEOUT)
    list(APPEND variables CONCORDKV_ELECTION_TIMEOUT_MIN_MS=1m)
    if(name MATCHES "^(cluster|quick)/" AND NOT test_ELECTIONS)
      list(APPEND variables CONCORDKV_ELECTION_TIMEOUT_MS=2000)
    endif()
  endif()
  # No other cluster can call these nodes, so they need not wait.
  if(name MATCHES "^(cluster|quick)/" AND NOT name MATCHES "lives|members")
    list(APPEND variables CONCORDKV_BOOTSTRAP_WAIT_MS=0)
  endif()
  # They start rclone hundreds of times, which is faster with one thread.
  if(name MATCHES "backup")
    list(APPEND variables GOMAXPROCS=1 GOGC=400)
  endif()
  if(NOT test_DISK)
    set(memory --memory)
    list(APPEND variables CONCORDKV_SEGMENT_BYTES=4m)
  endif()
  if(CONCORDKV_SANITIZE)
    set(sanitized ${PROJECT_SOURCE_DIR}/tests/lib/sanitized.sh)
  endif()
  add_test(NAME ${name}
           COMMAND ${sanitized} $<TARGET_FILE:isolate> ${memory} ${test_UNPARSED_ARGUMENTS})
  get_filename_component(folder ${name} DIRECTORY)
  # COST: they mostly wait, so they start first and overlap with the others.
  set_tests_properties(${name} PROPERTIES LABELS ${folder} TIMEOUT 600 COST 100
                       SKIP_RETURN_CODE 77 ENVIRONMENT "${variables}")
  if(shares_network)
    set_tests_properties(${name} PROPERTIES RESOURCE_LOCK network)
  endif()
endfunction()
set(ctl $<TARGET_FILE:concordctl>)
set(node $<TARGET_FILE:concordkv>)

add_library(power_disk STATIC lib/power_disk.c)
add_library(cluster_lib STATIC lib/cluster.c lib/cluster_ask.c lib/load.c
            lib/small_disk.c cluster/torture.c)
target_link_libraries(cluster_lib PUBLIC PkgConfig::HIREDIS Threads::Threads)
target_compile_definitions(cluster_lib PRIVATE
                           CLUSTER_PROGRAM="$<TARGET_FILE:concordkv>")
set(cluster ${CMAKE_CURRENT_SOURCE_DIR}/cluster)
foreach(script ctl.sh member.sh recovery.py tls.py access.py)
  get_filename_component(name ${script} NAME_WE)
  node_test(cluster/${name} ${cluster}/${script} ${ctl} ${node})
endforeach()
foreach(name environment monitoring)
  node_test(cluster/${name} ${cluster}/${name}.py ${node})
endforeach()
foreach(name bench bench_running bench_sick bench_storage)
  node_test(cluster/${name} ELECTIONS ${cluster}/${name}.py $<TARGET_FILE:concordkv-bench>)
endforeach()
foreach(name bench_compare bench_jobs)
  node_test(cluster/${name} ${cluster}/${name}.py $<TARGET_FILE:concordkv-bench>)
endforeach()
node_test(cluster/bench_peers ${cluster}/bench_peers.py ${ctl} ${node}
          $<TARGET_FILE:redis_rates>)
foreach(name btrfs command_cost engine kill large lives power transactions)
  set(options_test_${name} DISK)
endforeach()
node_test(cluster/grouping ${CMAKE_CURRENT_SOURCE_DIR}/grouping/grouping.py ${ctl} ${node})
node_test(cluster/direct ${CMAKE_CURRENT_SOURCE_DIR}/grouping/grouping.py ${ctl} ${node}
          --direct --seed 21 --runs 16)
node_test(cluster/routes ${CMAKE_CURRENT_SOURCE_DIR}/grouping/limits.py ${ctl} ${node})
node_test(cluster/across ${CMAKE_CURRENT_SOURCE_DIR}/grouping/grouping.py ${ctl} ${node}
          --across --seed 33 --runs 8)
node_test(cluster/nearest ${CMAKE_CURRENT_SOURCE_DIR}/grouping/grouping.py ${ctl} ${node}
          --nearest --seed 41 --runs 8)
# Their faults are meant to cause elections.
foreach(name gateway gateway_route kill lives majority members members_full_disk power stop
        transactions)
  list(APPEND options_test_${name} ELECTIONS)
endforeach()
set(options_test_silent_leader DEFAULT_TIMEOUT)
# Sanitized nodes cannot keep up with the writer of the class Failures.
if(CONCORDKV_SANITIZE)
  set(cases_test_move OneNode NoHarm)
endif()
# Each cluster/test_<topic>.py takes the paths of concordctl and concordkv.
file(GLOB cluster_scripts CONFIGURE_DEPENDS cluster/test_*.py)
foreach(script ${cluster_scripts})
  get_filename_component(name ${script} NAME_WE)
  node_test(cluster/${name} ${options_${name}} ${script} ${ctl} ${node} ${cases_${name}})
endforeach()
file(GLOB cluster_sources CONFIGURE_DEPENDS cluster/test_*.c)
foreach(source ${cluster_sources})
  get_filename_component(name ${source} NAME_WE)
  add_executable(cluster_${name} ${source})
  target_link_libraries(cluster_${name} PRIVATE cluster_lib PkgConfig::CMOCKA)
  add_dependencies(cluster_${name} concordkv)
  node_test(cluster/${name} ${options_${name}} $<TARGET_FILE:cluster_${name}>)
endforeach()
set_tests_properties(cluster/recovery cluster/test_members cluster/ctl PROPERTIES COST 150)
target_link_libraries(cluster_test_power PRIVATE power_disk)
target_link_libraries(cluster_test_later_release PRIVATE node_snapshots node_command)

# The harness itself.
add_executable(failing check/failing.c)
target_link_libraries(failing PRIVATE cluster_lib PkgConfig::CMOCKA)
node_test(check/logs ${CMAKE_CURRENT_SOURCE_DIR}/check/logs.py ${ctl} ${node}
          $<TARGET_FILE:failing>)

# concordctl on a pseudo terminal (tests/lib/screen.h).
add_library(screen STATIC lib/screen.c)
target_link_libraries(cluster_test_shell PRIVATE screen)
target_compile_definitions(cluster_test_shell PRIVATE
                           CTL_PROGRAM="$<TARGET_FILE:concordctl>")
add_dependencies(cluster_test_shell concordctl)

# What earlier releases wrote and offered (releases/README.md).
add_executable(releases_embedded releases/embedded.c)
target_include_directories(releases_embedded PRIVATE ${CMAKE_SOURCE_DIR}/persist)
target_link_libraries(releases_embedded PRIVATE concordkv-persist)
node_test(releases/data ${CMAKE_CURRENT_SOURCE_DIR}/releases/test_data.py
          ${CMAKE_BINARY_DIR} $<TARGET_FILE:releases_embedded>)
node_test(releases/names ${CMAKE_CURRENT_SOURCE_DIR}/releases/test_names.py
          ${CMAKE_BINARY_DIR} $<TARGET_FILE:concordkv-bench>
          $<TARGET_FILE:concordkv-check>)

set_tests_properties(releases/data PROPERTIES COST 800)
set_property(TEST releases/data APPEND PROPERTY ENVIRONMENT ${keep_memory})
set_tests_properties(releases/data PROPERTIES TIMEOUT 1200) # it grows with each release

# It runs in the machine of scripts/machine-check.
add_executable(machine_workload machine/workload/main.c machine/workload/model.c
               machine/workload/node.c machine/workload/library.c)
target_include_directories(machine_workload PRIVATE ${CMAKE_SOURCE_DIR}
                           ${CMAKE_SOURCE_DIR}/persist)
target_link_libraries(machine_workload PRIVATE concordkv-persist-static PkgConfig::HIREDIS)

# Two checkers of histories must agree.
add_test(NAME porcupine
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/porcupine/porcupine.sh
                 $<TARGET_FILE:concordkv-check> 200)
set_tests_properties(porcupine PROPERTIES LABELS check TIMEOUT 300)

# The simulator and the layers of tests on it.
add_subdirectory(sim)
add_subdirectory(crash)
add_subdirectory(clients)
add_subdirectory(apps)
include(quick.cmake)

label_tiers()
