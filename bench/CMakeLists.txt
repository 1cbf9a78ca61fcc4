# Programs that measure; README.md says which script runs each. The C files of
# these two folders are programs of their own, so they are no libraries.
file(APPEND ${CMAKE_BINARY_DIR}/layers.txt
     "bench/drivers util\nbench/storage persist\n")
add_executable(delay drivers/delay.c drivers/packet_queue.c)
add_executable(bad_link drivers/bad_link.c drivers/packet_queue.c)
add_executable(starve drivers/starve.c)
add_executable(no_work drivers/no_work.c)
add_library(slow_clock SHARED drivers/slow_clock.c)
target_link_libraries(slow_clock PRIVATE ${CMAKE_DL_LIBS})
add_executable(redis_rates drivers/redis_rates.c)
target_link_libraries(redis_rates PRIVATE util PkgConfig::HIREDIS)

# Load and faults on a cluster; the sources are in cluster/.
layer(bench/cluster cli/cluster node/config)
target_link_libraries(bench_cluster PUBLIC m PkgConfig::YAJL)
add_executable(concordkv-bench cluster/main.c)
target_link_libraries(concordkv-bench PRIVATE bench_cluster)
add_library(sync_fault SHARED drivers/sync_fault.c)
target_link_libraries(sync_fault PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(concordkv-bench sync_fault bad_link starve PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin
    LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
add_dependencies(concordkv-bench concordkv concordctl concordkv-check
                 sync_fault bad_link starve)

# The drivers are where cluster/paths.h says, in a build and when installed.
file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/libexec)
file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR}/drivers
     ${CMAKE_BINARY_DIR}/libexec/concordkv SYMBOLIC)
cmake_path(GET CMAKE_INSTALL_BINDIR PARENT_PATH drivers)
cmake_path(APPEND drivers libexec/concordkv)
install(PROGRAMS drivers/local.sh DESTINATION ${drivers} COMPONENT programs)
install(FILES drivers/faults.sh drivers/network.sh drivers/sickness.sh
        drivers/storage.sh DESTINATION ${drivers} COMPONENT programs)
install(TARGETS sync_fault bad_link starve DESTINATION ${drivers}
        COMPONENT programs)
# Not in the image, which cannot start containers.
install(PROGRAMS drivers/compose.sh DESTINATION ${drivers})
install(FILES drivers/compose.yml ${CMAKE_SOURCE_DIR}/docker-compose.yml
        DESTINATION ${drivers})

# The embedding API, with a raw device in the same run; scripts/bench-persist.
file(GLOB sources CONFIGURE_DEPENDS storage/persist_*.c)
add_executable(persist_bench ${sources})
target_link_libraries(persist_bench PRIVATE persist m)

# The same next to four other stores, which it loads at run time.
add_executable(library_bench storage/library_bench.c storage/library_store.c)
target_link_libraries(library_bench PRIVATE persist ${CMAKE_DL_LIBS})

# Checks histories of clients: check/history.h has the format.
add_executable(concordkv-check check/main.c)
target_link_libraries(concordkv-check PRIVATE bench_check)
set_target_properties(concordkv-check PROPERTIES
                      RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
