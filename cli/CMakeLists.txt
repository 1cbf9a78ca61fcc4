add_executable(concordctl main.c)
target_link_libraries(concordctl PRIVATE cli)

# With sanitizers, random addresses can overlap the shadow memory. Containers may
# not permit setarch.
set(run)
if(CONCORDKV_SANITIZE)
  execute_process(COMMAND setarch -R true RESULT_VARIABLE no_setarch
                  ERROR_QUIET)
  if(no_setarch STREQUAL "0")
    set(run setarch -R)
  endif()
endif()

file(GLOB man_parts CONFIGURE_DEPENDS man/*)

# install_output(<file> <folder> <command>...): install what a command prints.
function(install_output name folder)
  set(file ${CMAKE_CURRENT_BINARY_DIR}/pages/${name})
  add_custom_command(OUTPUT ${file} COMMAND ${run} ${ARGN} > ${file}
                     DEPENDS concordctl concordkv concordkv-bench
                             concordkv-check concordkv-gateway man.sh
                             ${man_parts} VERBATIM)
  install(FILES ${file} DESTINATION ${folder})
  set(pages ${pages} ${file} PARENT_SCOPE)
endfunction()
file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/pages)
list(JOIN CMAKE_CROSSCOMPILING_EMULATOR " " emulator)
set(man env "EMULATOR=${emulator}" ${CMAKE_CURRENT_SOURCE_DIR}/man.sh)
set(ctl ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:concordctl>)
install_output(concordctl.1 ${CMAKE_INSTALL_MANDIR}/man1
               ${man} $<TARGET_FILE:concordctl> 1 "control a ConcordKV cluster")
install_output(concordkv.8 ${CMAKE_INSTALL_MANDIR}/man8
               ${man} $<TARGET_FILE:concordkv> 8 "run a node of ConcordKV")
install_output(concordkv-gateway.8 ${CMAKE_INSTALL_MANDIR}/man8
               ${man} $<TARGET_FILE:concordkv-gateway> 8
               "serve a ConcordKV cluster at one address that survives failovers")
install_output(concordkv-bench.1 ${CMAKE_INSTALL_MANDIR}/man1
               ${man} $<TARGET_FILE:concordkv-bench> 1
               "measure a ConcordKV cluster while its nodes fail")
install_output(concordkv-check.1 ${CMAKE_INSTALL_MANDIR}/man1
               ${man} $<TARGET_FILE:concordkv-check> 1
               "check that a recorded history is linearizable")
install_output(concordctl ${CMAKE_INSTALL_DATADIR}/bash-completion/completions
               ${ctl} completion bash)
install_output(_concordctl ${CMAKE_INSTALL_DATADIR}/zsh/site-functions
               ${ctl} completion zsh)
install_output(concordctl.fish
               ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d
               ${ctl} completion fish)
add_custom_target(pages ALL DEPENDS ${pages})
