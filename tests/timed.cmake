# If the environment variable TEST_TIMES is the absolute path of a file, ctest runs each
# test under lib/timed.c, which appends the times of the test to that file.
add_executable(timed ${CMAKE_CURRENT_LIST_DIR}/lib/timed.c)
if(CONCORDKV_SANITIZE)
  target_compile_options(timed PRIVATE -fno-sanitize=all)
  target_link_options(timed PRIVATE -fno-sanitize=all)
endif()

# TEST_LAUNCHER needs CMake 3.29, and does not apply to scripts. So ctest first reads this
# replacement of its add_test; the original remains available as _add_test.
file(CONFIGURE OUTPUT CTestTimed.cmake @ONLY CONTENT [[
if(NOT "$ENV{TEST_TIMES}" STREQUAL "")
  function(add_test name)
    _add_test("${name}" "@CMAKE_CURRENT_BINARY_DIR@/timed" "$ENV{TEST_TIMES}" ${ARGV})
  endfunction()
endif()
]])
set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES
             ${CMAKE_CURRENT_BINARY_DIR}/CTestTimed.cmake)
