# Real applications while leaders are killed: see README.md.
if(CONCORDKV_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Debug")
  return()
endif()
set(here ${CMAKE_CURRENT_SOURCE_DIR})

add_test(NAME apps/settings COMMAND ${here}/settings.py)
set_tests_properties(apps/settings PROPERTIES LABELS apps TIMEOUT 60)

# After clients/go_build, which compiles go-redis and the standard library.
add_test(NAME apps/go_build COMMAND ${here}/go_build.sh)
set_tests_properties(apps/go_build PROPERTIES LABELS apps TIMEOUT 600 COST 200
                     DEPENDS clients/go_build FIXTURES_SETUP apps_go)

node_test(apps/failover ${here}/run.py ${ctl} ${node} apps_go)
set_tests_properties(apps/failover PROPERTIES FIXTURES_REQUIRED apps_go
                     PROCESSORS 2)

# The queues that lose jobs without a gateway, and the sessions. `scripts/check apps` runs all.
node_test(apps/gateway DEFAULT_TIMEOUT ${here}/gateway.py $<TARGET_FILE:concordkv-bench> -
          --brief sidekiq celery rq sessions)
set_tests_properties(apps/gateway PROPERTIES PROCESSORS 2)

node_test(apps/caches DEFAULT_TIMEOUT ${here}/caches.py $<TARGET_FILE:concordkv-bench> apps_go)
set_tests_properties(apps/caches PROPERTIES FIXTURES_REQUIRED apps_go)

node_test(apps/full_memory ${here}/full_memory.py ${ctl} ${node})

label_tiers()
