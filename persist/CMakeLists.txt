# libconcordkv-persist, shared and static. Both contain all layers below and export
# the names of the API only (symbols.txt), so they never conflict with a program.
set(objects)
foreach(target util raftlog snapshot persist)
  set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE ON)
  # As fast as without it: calls within the library are not replaceable.
  target_compile_options(${target} PRIVATE -fno-semantic-interposition)
  list(APPEND objects $<TARGET_OBJECTS:${target}>)
endforeach()

target_compile_options(persist PRIVATE -fexceptions) # see unwind.h

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS symbols.txt)
file(STRINGS symbols.txt symbols)
list(JOIN symbols "; " names)
file(CONFIGURE OUTPUT persist.map CONTENT "{ global: ${names}; local: *; };\n")
add_library(concordkv-persist SHARED ${objects})
target_link_libraries(concordkv-persist PRIVATE PkgConfig::XXHASH PkgConfig::LZ4
                      Threads::Threads)
target_link_options(concordkv-persist PRIVATE
  -Wl,-z,nodelete # a thread can outlive wal_destroy, and so dlclose
  -Wl,--version-script=${CMAKE_CURRENT_BINARY_DIR}/persist.map)
set_target_properties(concordkv-persist PROPERTIES
  VERSION ${PROJECT_VERSION} SOVERSION 0
  LINK_DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/persist.map)

# An archive exports all names of its members. So link them into one object, and make
# the other names local.
set(archive ${CMAKE_CURRENT_BINARY_DIR}/libconcordkv-persist.a)
add_custom_command(OUTPUT ${archive}
  COMMAND ${CMAKE_LINKER} -r -o persist_all.o ${objects}
  COMMAND ${CMAKE_OBJCOPY}
          --keep-global-symbols=${CMAKE_CURRENT_SOURCE_DIR}/symbols.txt
          persist_all.o
  COMMAND ${CMAKE_COMMAND} -E rm -f ${archive}
  COMMAND ${CMAKE_AR} rcs ${archive} persist_all.o
  DEPENDS ${objects} symbols.txt
  COMMAND_EXPAND_LISTS VERBATIM)
add_custom_target(concordkv-persist-static ALL DEPENDS ${archive})

install(TARGETS concordkv-persist LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(FILES ${archive} DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(FILES kv_persist.h DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
# Created at install time, since `cmake --install --prefix` can change the prefix.
install(CODE "
  set(PROJECT_VERSION ${PROJECT_VERSION})
  set(CMAKE_INSTALL_LIBDIR ${CMAKE_INSTALL_LIBDIR})
  set(CMAKE_INSTALL_INCLUDEDIR ${CMAKE_INSTALL_INCLUDEDIR})
  configure_file(${CMAKE_CURRENT_SOURCE_DIR}/concordkv-persist.pc.in
                 ${CMAKE_CURRENT_BINARY_DIR}/concordkv-persist.pc @ONLY)")
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/concordkv-persist.pc
        DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
