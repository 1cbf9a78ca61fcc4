# Each tests/unit/<folder>/test_<module>.c is one cmocka program, linked to the
# layer of that folder and to the fixtures that are named here.
add_library(transcript STATIC lib/transcript.c)
target_link_libraries(transcript PUBLIC node_resp PkgConfig::CMOCKA)
add_library(store_check STATIC lib/store_check.c)
target_link_libraries(store_check PUBLIC node_store)
add_library(command_fixture STATIC unit/node/command/command_fixture.c)
target_link_libraries(command_fixture PUBLIC node_command store_check transcript)
add_library(harness STATIC lib/harness.c lib/harness_peers.c)
target_link_libraries(harness PUBLIC node_config node_leader)
add_library(cost_check STATIC lib/cost_check.c)
target_link_libraries(cost_check PUBLIC node_leader)
target_link_options(cost_check PUBLIC
                    LINKER:--wrap=bound_is_small,--wrap=bound_may_exceed)
add_library(gateway_check STATIC lib/gateway_check.c)
target_link_libraries(gateway_check PUBLIC gateway_logic)
# The replica is a fake.
add_library(service_fixture STATIC unit/node/service/caller.c unit/node/service/fake_replica.c
            unit/node/service/service_fixture.c)
target_link_libraries(service_fixture PUBLIC node_config node_service transcript)
add_library(link_fixture STATIC unit/node/link/link_fixture.c)
target_link_libraries(link_fixture PUBLIC service_fixture)
add_library(script_host STATIC script/host.c)
target_link_libraries(script_host PUBLIC node_script node_command)
add_executable(script_eval script/eval.c)
target_link_libraries(script_eval PRIVATE script_host)
set(fixtures_util fault_file)
set(fixtures_raftlog fault_file)
set(fixtures_snapshot fault_file)
set(fixtures_persist fault_file)
set(fixtures_node_store store_check)
set(fixtures_node_command command_fixture)
set(fixtures_node_script script_host transcript)
set(fixtures_node_eval transcript)
set(fixtures_node_wire harness)
set(fixtures_node_replica harness fault_file)
set(fixtures_node_leader harness fault_file)
set(fixtures_node_snapshots fault_file store_check node_config)
set(fixtures_node_session service_fixture)
set(fixtures_node_client service_fixture)
set(fixtures_node_admin service_fixture)
set(fixtures_node_link link_fixture)
set(fixtures_node_service service_fixture)
set(fixtures_node_daemon harness)
set(fixtures_gateway_logic gateway_check)

# These programs are many, and most run for less time than they take to build. So their own
# file is not optimized; the layers are those of the product.
set(unit_options -O0 -U_FORTIFY_SOURCE)
if(CMAKE_C_COMPILER_ID STREQUAL GNU) # without the optimizer, these warnings can be false
  list(APPEND unit_options -Wno-error=maybe-uninitialized -Wno-error=format-truncation
       -Wno-error=format-overflow)
endif()
# These spend seconds in their own loops.
set(long_units "^node/store/test_(changes|collection|defrag|runs)$|/test_(slots|zsets)$")

file(GLOB_RECURSE unit_sources CONFIGURE_DEPENDS unit/test_*.c)
foreach(source ${unit_sources})
  file(RELATIVE_PATH name ${CMAKE_CURRENT_SOURCE_DIR}/unit ${source})
  string(REGEX REPLACE "\\.c$" "" name ${name})
  get_filename_component(folder ${name} DIRECTORY)
  string(REPLACE "/" "_" folder ${folder})
  string(REPLACE "/" "_" target unit/${name})
  add_executable(${target} ${source})
  target_link_libraries(${target} PRIVATE ${fixtures_${folder}} ${folder}
                        PkgConfig::CMOCKA)
  if(NOT name MATCHES ${long_units})
    target_compile_options(${target} PRIVATE "$<$<CONFIG:Release>:${unit_options}>")
  endif()
  # The directory of the compiler: some tests find files by __FILE__, which a
  # compiler cache may have made relative to it.
  add_test(NAME ${name} COMMAND ${target} WORKING_DIRECTORY ${CMAKE_BINARY_DIR})
  set_tests_properties(${name} PROPERTIES LABELS unit TIMEOUT 300
                       SKIP_RETURN_CODE 77 ENVIRONMENT ${keep_memory})
  if(CMAKE_CROSSCOMPILING)
    set_tests_properties(${name} PROPERTIES TIMEOUT 1800)
  endif()
endforeach()

target_link_libraries(unit_util_test_table PRIVATE fault_alloc)
target_link_libraries(unit_util_test_lookup PRIVATE fault_alloc)
foreach(name getaddrinfo freeaddrinfo socketpair pthread_create)
  target_link_options(unit_util_test_lookup PRIVATE LINKER:--wrap=${name})
endforeach()
target_link_libraries(unit_node_leader_test_bound PRIVATE cost_check)
target_link_libraries(unit_node_snapshots_test_large_records PRIVATE
                      fault_alloc)
target_link_options(unit_snapshot_test_format PRIVATE
                    LINKER:--wrap=LZ4F_decompress)
target_link_options(unit_node_snapshots_test_transfer PRIVATE
                    LINKER:--wrap=snapshot_block_compress)
target_link_options(unit_node_replica_test_compression PRIVATE
                    LINKER:--wrap=lz4_block_compress)

# The clock of unit/cli/cluster/fake_cluster.h.
foreach(name cluster_test_client data_test_import data_test_export)
  target_link_options(unit_cli_${name} PRIVATE
                      LINKER:--wrap=poll,--wrap=__poll_chk,--wrap=clock_gettime)
endforeach()
