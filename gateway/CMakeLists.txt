add_executable(concordkv-gateway main.c)
target_link_libraries(concordkv-gateway PRIVATE gateway)
