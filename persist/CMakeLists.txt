# libconcordkv-persist, shared and static. Both contain all layers below and export
# the names of the API only (symbols.txt), so they never conflict with a program.
# docs/EMBEDDING.md describes the ways to use them.
set(folders util raftlog snapshot persist)
if(CONCORDKV_PROGRAMS)
  set(parts ${folders}) # their layers
  target_compile_options(persist PRIVATE -fexceptions) # see unwind.h
else()
  set(parts concordkv-persist-objects)
  list(TRANSFORM folders REPLACE "(.+)" "${PROJECT_SOURCE_DIR}/\\1/*.c")
  file(GLOB sources CONFIGURE_DEPENDS ${folders})
  add_library(${parts} OBJECT ${sources})
  target_compile_options(${parts} PRIVATE -fexceptions)
  target_link_libraries(${parts} PRIVATE PkgConfig::CONCORDKV_XXHASH
                        PkgConfig::CONCORDKV_LZ4 Threads::Threads)
  # Whatever a parent project sets: the steps below need machine code with visible
  # names, and static names repeat among the files.
  target_compile_options(${parts} PRIVATE -fno-lto -fvisibility=default)
  set_target_properties(${parts} PROPERTIES UNITY_BUILD OFF)
endif()
set(objects)
foreach(target ${parts})
  set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE ON)
  # As fast as without it: calls within the library are not replaceable.
  target_compile_options(${target} PRIVATE -fno-semantic-interposition)
  # The library needs no network code, command line or hash table.
  list(APPEND objects "$<FILTER:$<TARGET_OBJECTS:${target}>,EXCLUDE,/(lookup|flag|table)[.]c>")
endforeach()

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS symbols.txt)
file(STRINGS symbols.txt symbols)
list(JOIN symbols "; " names)
file(CONFIGURE OUTPUT persist.map CONTENT "{ global: ${names}; local: *; };\n")
add_library(concordkv-persist SHARED ${objects})
target_link_libraries(concordkv-persist PRIVATE PkgConfig::CONCORDKV_XXHASH
                      PkgConfig::CONCORDKV_LZ4 Threads::Threads)
target_link_options(concordkv-persist PRIVATE
  -Wl,-z,nodelete # a thread can outlive wal_destroy, and so dlclose
  -Wl,--version-script=${CMAKE_CURRENT_BINARY_DIR}/persist.map)
set_target_properties(concordkv-persist PROPERTIES
  VERSION ${PROJECT_VERSION} SOVERSION 0
  LINK_DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/persist.map)

# An archive exports all names of its members. So link them into one object, and make
# the other names local.
set(joined ${CMAKE_CURRENT_BINARY_DIR}/persist$<CONFIG>.o)
add_custom_command(OUTPUT ${joined}
  COMMAND ${CMAKE_LINKER} -r -o ${joined} ${objects}
  COMMAND ${CMAKE_OBJCOPY}
          --keep-global-symbols=${CMAKE_CURRENT_SOURCE_DIR}/symbols.txt ${joined}
  DEPENDS ${objects} symbols.txt
  COMMAND_EXPAND_LISTS VERBATIM)
add_library(concordkv-persist-static STATIC ${joined})
set_target_properties(concordkv-persist-static PROPERTIES
                      OUTPUT_NAME concordkv-persist UNITY_BUILD OFF)
# Flags instead of targets, so that the installed package has no dependencies to find.
target_link_libraries(concordkv-persist-static INTERFACE
  ${CONCORDKV_XXHASH_LDFLAGS} ${CONCORDKV_LZ4_LDFLAGS} -pthread)

# The other headers of this folder would hide <error.h> and <unwind.h>.
configure_file(kv_persist.h include/kv_persist.h COPYONLY)
foreach(name persist persist-static)
  add_library(concordkv::${name} ALIAS concordkv-${name})
  # make does not know which target produces an object.
  add_dependencies(concordkv-${name} ${parts})
  set_target_properties(concordkv-${name} PROPERTIES EXPORT_NAME ${name}
                        LINKER_LANGUAGE C)
  target_include_directories(concordkv-${name} INTERFACE
                             $<BUILD_INTERFACE:${CMAKE_CURRENT_BINARY_DIR}/include>)
endforeach()

if(NOT CONCORDKV_INSTALL_LIBRARY)
  return()
endif()
install(TARGETS concordkv-persist concordkv-persist-static
        EXPORT concordkv-persist INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
set(package ${CMAKE_INSTALL_LIBDIR}/cmake/concordkv-persist)
install(EXPORT concordkv-persist NAMESPACE concordkv:: DESTINATION ${package}
        FILE concordkv-persistConfig.cmake)
include(CMakePackageConfigHelpers)
# Each release can replace all earlier ones, so the soname stays too.
write_basic_package_version_file(concordkv-persistConfigVersion.cmake
                                 COMPATIBILITY AnyNewerVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/concordkv-persistConfigVersion.cmake
        DESTINATION ${package})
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
