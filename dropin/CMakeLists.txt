add_executable(concordkv-dropin main.c)
target_link_libraries(concordkv-dropin PRIVATE dropin)
add_dependencies(concordkv-dropin concordkv concordkv-gateway concordctl)
# Outside PATH. Only the image that replaces Redis links it as redis-server.
install(TARGETS concordkv-dropin RUNTIME DESTINATION libexec/concordkv COMPONENT programs)
