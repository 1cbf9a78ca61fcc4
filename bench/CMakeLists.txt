# Programs that measure; README.md says which script runs each. The C files of
# these two folders are programs of their own, so they are no libraries.
file(APPEND ${CMAKE_BINARY_DIR}/layers.txt
     "bench/drivers\nbench/storage persist\n")
add_executable(raw_sync storage/raw_sync.c)
add_executable(delay drivers/delay.c)

# Load and faults on a cluster; the sources are in cluster/.
layer(bench/cluster cli/verb)
target_link_libraries(bench_cluster PUBLIC m)
target_compile_definitions(bench_cluster PUBLIC
    BENCH_BIN="${CMAKE_BINARY_DIR}/bin"
    BENCH_CHECKER="${CMAKE_BINARY_DIR}/bin/concordkv-check"
    BENCH_DRIVERS="${CMAKE_CURRENT_SOURCE_DIR}/drivers"
    BENCH_RESULTS="${CMAKE_BINARY_DIR}/bench-results")
add_executable(concordkv-bench cluster/main.c)
target_link_libraries(concordkv-bench PRIVATE bench_cluster)
add_library(sync_fault SHARED drivers/sync_fault.c)
target_link_libraries(sync_fault PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(concordkv-bench sync_fault PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin
    LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
add_dependencies(concordkv-bench concordkv concordctl concordkv-check
                 sync_fault)

# The embedding API, with a raw device in the same run; scripts/bench-persist.
file(GLOB sources CONFIGURE_DEPENDS storage/persist_*.c)
add_executable(persist_bench ${sources})
target_link_libraries(persist_bench PRIVATE persist m)

# Checks histories of clients: check/history.h has the format.
add_executable(concordkv-check check/main.c)
target_link_libraries(concordkv-check PRIVATE bench_check)
set_target_properties(concordkv-check PROPERTIES
                      RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
