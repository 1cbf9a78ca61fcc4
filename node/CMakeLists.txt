add_executable(concordkv daemon/main.c)
target_link_libraries(concordkv PRIVATE node_daemon)
if(NOT CONCORDKV_SANITIZE) # a sanitizer has its own allocator
  target_link_libraries(concordkv PRIVATE PkgConfig::JEMALLOC)
elseif(CONCORDKV_SANITIZE STREQUAL "thread")
  target_sources(concordkv PRIVATE ${CMAKE_SOURCE_DIR}/tests/lib/tsan_syscall.c)
  target_link_libraries(concordkv PRIVATE ${CMAKE_DL_LIBS})
endif()
