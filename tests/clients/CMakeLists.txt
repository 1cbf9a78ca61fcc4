# Real client libraries, driven for real: see README.md.
add_executable(client_hiredis client.c client_load.c client_tour.c)
target_link_libraries(client_hiredis PRIVATE PkgConfig::HIREDIS
                      Threads::Threads)
if(HIREDIS_VERSION VERSION_GREATER_EQUAL 1)
  target_link_libraries(client_hiredis PRIVATE hiredis_ssl PkgConfig::OPENSSL)
endif()
foreach(name redis_tools conformance)
  add_test(NAME clients/${name}
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${name}.sh
                   $<TARGET_FILE:concordctl> $<TARGET_FILE:concordkv>)
  set_tests_properties(clients/${name} PROPERTIES LABELS clients TIMEOUT 300
                       RESOURCE_LOCK clients)
endforeach()
foreach(library hiredis python go node)
  add_test(NAME clients/${library}
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/library.sh
                   $<TARGET_FILE:concordctl> $<TARGET_FILE:concordkv>
                   $<TARGET_FILE:client_hiredis> ${library})
  set_tests_properties(clients/${library} PROPERTIES LABELS clients TIMEOUT 600
                       RESOURCE_LOCK clients)
endforeach()

add_executable(example_c ${CMAKE_SOURCE_DIR}/examples/visits.c)
target_link_libraries(example_c PRIVATE PkgConfig::HIREDIS)
add_test(NAME clients/examples
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/examples.sh
                 $<TARGET_FILE:concordctl> $<TARGET_FILE:concordkv>
                 $<TARGET_FILE:example_c>)
set_tests_properties(clients/examples PROPERTIES LABELS clients TIMEOUT 600
                     RESOURCE_LOCK clients)
