# Real client libraries, driven for real: see README.md.
add_executable(client_hiredis client.c client_load.c client_tour.c)
target_link_libraries(client_hiredis PRIVATE PkgConfig::HIREDIS
                      Threads::Threads)
if(HIREDIS_VERSION VERSION_GREATER_EQUAL 1)
  target_link_libraries(client_hiredis PRIVATE hiredis_ssl PkgConfig::OPENSSL)
endif()
set(here ${CMAKE_CURRENT_SOURCE_DIR})
foreach(name redis_tools conformance)
  node_test(clients/${name} ${here}/${name}.sh ${ctl} ${node})
endforeach()
foreach(library hiredis python go node)
  node_test(clients/${library} ${here}/library.sh ${ctl} ${node}
            $<TARGET_FILE:client_hiredis> ${library})
endforeach()

add_executable(example_c ${CMAKE_SOURCE_DIR}/examples/visits.c)
target_link_libraries(example_c PRIVATE PkgConfig::HIREDIS)
node_test(clients/examples ${here}/examples.sh ${ctl} ${node}
          $<TARGET_FILE:example_c>)

# Only this test can reach the module proxy.
add_test(NAME clients/go_build COMMAND ${here}/go_build.sh)
set_tests_properties(clients/go_build PROPERTIES LABELS clients TIMEOUT 600
                     COST 200 FIXTURES_SETUP go)
set_tests_properties(clients/go clients/examples PROPERTIES FIXTURES_REQUIRED go)

label_tiers()
