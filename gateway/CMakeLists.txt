add_executable(concordkv-gateway main.c)
target_link_libraries(concordkv-gateway PRIVATE gateway)
# Otherwise the first failover has to look up the library functions that it calls.
target_link_options(concordkv-gateway PRIVATE LINKER:-z,now)
