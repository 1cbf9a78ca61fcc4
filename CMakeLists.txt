cmake_minimum_required(VERSION 3.22)
project(concordkv VERSION 1.4.0 LANGUAGES C
        DESCRIPTION "Raft-replicated key/value cluster with an enhanced WAL")
# Empty in a release. The library's file name, and its packages for pkg-config
# and CMake, have only the numbers.
set(CONCORDKV_VERSION_SUFFIX "-dev")

# Inside another project, only the library is built, with that project's build
# type and flags, and every name of a target or a cache entry has a prefix.
include(CMakeDependentOption)
cmake_dependent_option(CONCORDKV_PROGRAMS
    "Build the programs, not only the library" ON PROJECT_IS_TOP_LEVEL OFF)
option(CONCORDKV_INSTALL_LIBRARY "Install the library" ${PROJECT_IS_TOP_LEVEL})
if(CONCORDKV_PROGRAMS OR CONCORDKV_INSTALL_LIBRARY)
  include(GNUInstallDirs)
endif()

set(CMAKE_C_STANDARD 99)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)

set(CONCORDKV_SANITIZE "" CACHE STRING
    "Sanitizers to build with: empty, address (with undefined), or thread")
set_property(CACHE CONCORDKV_SANITIZE PROPERTY STRINGS "" address thread)

if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE Release)
  endif()
  set(CMAKE_C_FLAGS_RELEASE "-O2 -g")
  if(CONCORDKV_SANITIZE)
    # Compiles in half the time of -O2 -g.
    set(CMAKE_C_FLAGS_RELEASE "-O1 -g1 -fno-pie")
    # Otherwise each process would relocate the sanitizer's tables when it starts.
    set(CMAKE_EXE_LINKER_FLAGS_RELEASE -no-pie)
  endif()
  # Atomic: counters that threads update in a race can become negative, which
  # gcovr refuses.
  set(CMAKE_C_FLAGS_COVERAGE
      "-O0 -g --coverage -fprofile-update=atomic -fprofile-abs-path")
  set(CMAKE_C_FLAGS_DEBUG "-O1 -g3 -DCONCORDKV_DEBUG=1")
endif()
add_compile_options(-Wall -Wextra -Wpedantic -Wshadow -Wconversion
                    -Wstrict-prototypes -Wmissing-prototypes
                    -fno-omit-frame-pointer -fstack-protector-strong
                    # Asserts stay on in every build type: a violated invariant
                    # must stop the process.
                    -UNDEBUG)
# Constants are enums, also in floating-point arithmetic.
add_compile_options($<$<C_COMPILER_ID:Clang>:-Wno-enum-float-conversion>)
add_compile_definitions(_GNU_SOURCE
  CONCORDKV_VERSION="${PROJECT_VERSION}${CONCORDKV_VERSION_SUFFIX}")
if(CONCORDKV_SANITIZE STREQUAL "address")
  add_compile_options(-fsanitize=address,undefined
                      -fno-sanitize-recover=undefined)
  add_link_options(-fsanitize=address,undefined)
elseif(CONCORDKV_SANITIZE STREQUAL "thread")
  add_compile_options(-fsanitize=thread)
  add_link_options(-fsanitize=thread)
elseif(NOT CONCORDKV_SANITIZE STREQUAL "")
  message(FATAL_ERROR "CONCORDKV_SANITIZE is \"${CONCORDKV_SANITIZE}\", must "
                      "be empty, address or thread")
elseif(CONCORDKV_PROGRAMS AND CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_compile_options(-fsanitize=undefined -fno-sanitize-recover=undefined)
  add_link_options(-fsanitize=undefined)
endif()
include_directories(BEFORE ${PROJECT_SOURCE_DIR})

# scripts/install-deps brings all of these.
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
pkg_check_modules(CONCORDKV_XXHASH REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(CONCORDKV_LZ4 REQUIRED IMPORTED_TARGET liblz4)
if(NOT CONCORDKV_PROGRAMS)
  add_subdirectory(persist)
  return()
endif()
# Nodes must compute the same on every processor, so all follow amd64.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  add_compile_options(-fsigned-char -ffp-contract=off)
endif()
# The programs print their own manual pages, so a cross build runs them too.
if(CMAKE_CROSSCOMPILING)
  find_program(CMAKE_CROSSCOMPILING_EMULATOR qemu-${CMAKE_SYSTEM_PROCESSOR} REQUIRED)
endif()
option(BUILD_TESTING "Build the tests (needs cmocka)" ON)
pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(URING REQUIRED IMPORTED_TARGET liburing>=2.3)
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl>=3.0)
pkg_check_modules(HIREDIS REQUIRED IMPORTED_TARGET hiredis)
pkg_check_modules(EDIT REQUIRED IMPORTED_TARGET libedit)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(YAJL REQUIRED IMPORTED_TARGET yajl>=2)
find_library(CSV_LIBRARY csv REQUIRED)
pkg_check_modules(MHD REQUIRED IMPORTED_TARGET libmicrohttpd)
pkg_check_modules(LUA REQUIRED IMPORTED_TARGET lua5.1)
pkg_check_modules(JEMALLOC REQUIRED IMPORTED_TARGET jemalloc)
# node/replica/LIBRAFT.md says which version the replica needs, and why.
pkg_check_modules(RAFT REQUIRED raft>=0.22.1)
# Static if possible: libraft is used without its I/O part, whose libraries
# would otherwise be loaded for nothing.
find_library(RAFT_LIBRARY NAMES libraft.a raft REQUIRED NO_DEFAULT_PATH
             PATHS ${RAFT_LIBRARY_DIRS} ${RAFT_LIBDIR})

# A request passes through many small functions in different files, so link-time
# optimization saves the server about a tenth of its time. The objects also
# keep their machine code, which the other programs and the tests link much faster.
cmake_dependent_option(CONCORDKV_LTO "Optimize the server and the gateway at link time" ON
  "CMAKE_C_COMPILER_ID STREQUAL GNU;CMAKE_BUILD_TYPE MATCHES ^Rel|^None;NOT CONCORDKV_SANITIZE"
  OFF)
if(CONCORDKV_LTO)
  # The flag is in a file, so that scripts/build can switch it without configuring again.
  set(lto_file ${CMAKE_BINARY_DIR}/lto-flag)
  if(NOT EXISTS ${lto_file})
    file(WRITE ${lto_file} "-flto=auto\n")
  endif()
  # The image has no tests, so it sets CONCORDKV_SLIM_OBJECTS: the layers that no other
  # program calls then get their machine code only at link time.
  set(only_in_servers "script|eval|replica|leader|session|report|client|admin|link|service|daemon")
  set(optimized concordkv$<SEMICOLON>concordkv-gateway)
  add_link_options($<IF:$<IN_LIST:$<TARGET_PROPERTY:NAME>,${optimized}>,@${lto_file},-fno-lto>)
endif()

# ar writes the index itself; ranlib would take as long again.
set(CMAKE_C_ARCHIVE_CREATE "<CMAKE_AR> qcs <TARGET> <LINK_FLAGS> <OBJECTS>")
set(CMAKE_C_ARCHIVE_FINISH "")

# layer(<folder> <folder it uses>...): a library of all C files of a folder. A
# file may include headers of its own folder and of the folders that its layer
# uses, directly or not: tests/tidy/layers.sh checks it with build/*/layers.txt.
function(layer folder)
  string(REPLACE "/" "_" name ${folder})
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${folder}/*.c)
  list(FILTER sources EXCLUDE REGEX "/main\\.c$")
  add_library(${name} STATIC ${sources})
  if(CONCORDKV_LTO AND folder MATCHES "^(node|gateway)/")
    # Without strict aliasing, inlining across files cannot change what a cast means.
    target_compile_options(${name} PRIVATE -flto -ffat-lto-objects -fno-strict-aliasing)
    if(CONCORDKV_SLIM_OBJECTS AND folder MATCHES "^gateway/|^node/(${only_in_servers})$")
      target_compile_options(${name} PRIVATE -fno-fat-lto-objects)
    endif()
  endif()
  string(REPLACE "/" "_" uses "${ARGN}")
  target_link_libraries(${name} PUBLIC ${uses})
  list(JOIN ARGN " " uses)
  file(APPEND ${CMAKE_BINARY_DIR}/layers.txt "${folder} ${uses}\n")
endfunction()
file(WRITE ${CMAKE_BINARY_DIR}/layers.txt "")

# layer_parts(<folder> <subfolder>...): the subfolders of a layer, lowest first. They share its
# library and its headers. A file calls only the folder itself, its own part and earlier ones:
# tests/tidy/layers.sh checks it with build/*/parts.txt.
function(layer_parts folder)
  string(REPLACE "/" "_" name ${folder})
  foreach(part ${ARGN})
    file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${folder}/${part}/*.c)
    target_sources(${name} PRIVATE ${sources})
  endforeach()
  list(JOIN ARGN " " parts)
  file(APPEND ${CMAKE_BINARY_DIR}/parts.txt "${folder} ${parts}\n")
endfunction()
file(WRITE ${CMAKE_BINARY_DIR}/parts.txt "")

# Lowest first.
layer(util)
target_link_libraries(util PUBLIC PkgConfig::CONCORDKV_XXHASH
                      PkgConfig::CONCORDKV_LZ4 Threads::Threads)
layer(raftlog util)
layer(snapshot util)
if(CONCORDKV_LZ4_VERSION VERSION_GREATER_EQUAL 1.9.4)
  target_compile_definitions(snapshot PRIVATE HAVE_LZ4_SKIP_CHECKSUMS)
endif()
layer(persist raftlog snapshot)
include(node/layers.cmake)
target_include_directories(node_wire SYSTEM PUBLIC ${RAFT_INCLUDE_DIRS})
layer(gateway/logic node/command node/wire)
layer(gateway gateway/logic node/net)
layer(cli/output util)
target_link_libraries(cli_output PUBLIC PkgConfig::HIREDIS PkgConfig::OPENSSL)
layer(cli/verb cli/output node/resp node/command)
layer(cli/cluster cli/verb node/machine node/wire node/tls)
layer(dropin cli/cluster gateway node/config)
layer(cli/data cli/cluster)
target_link_libraries(cli_data PUBLIC PkgConfig::ZLIB PkgConfig::YAJL
                      ${CSV_LIBRARY})
layer(cli/move cli/data)
layer(cli/local cli/cluster)
layer(cli/inspect cli/verb node/command node/wire persist)
layer(cli/backup cli/move cli/inspect node/snapshots)
layer_parts(cli/backup remote load restore verify upload take)
layer(cli/shell cli/cluster)
target_link_libraries(cli_shell PUBLIC PkgConfig::EDIT)
layer(cli/diagnose cli/backup)
layer(cli cli/move cli/local cli/diagnose cli/shell)
layer(bench/check util)
target_link_libraries(bench_check PUBLIC PkgConfig::YAJL)

add_subdirectory(persist)
add_subdirectory(node)
add_subdirectory(gateway)
add_subdirectory(dropin)
add_subdirectory(cli)
add_subdirectory(bench)
# Side by side, as when installed: concordctl finds concordkv in its own folder.
set_target_properties(concordkv concordctl concordkv-gateway concordkv-dropin PROPERTIES
                      RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
if(CONCORDKV_LTO)
  set_property(TARGET concordkv concordkv-gateway APPEND PROPERTY LINK_DEPENDS ${lto_file})
endif()
# Everything that `cmake --install` copies.
add_custom_target(product)
add_dependencies(product concordkv concordctl concordkv-bench concordkv-persist
                 concordkv-persist-static concordkv-gateway concordkv-dropin pages)

if(BUILD_TESTING)
  pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
  # cmocka 2 deprecates assert_in_range, but cmocka 1 lacks its successors.
  target_compile_definitions(PkgConfig::CMOCKA INTERFACE CMOCKA_DISABLE_DEPRECATION_WARNINGS)
  enable_testing()
  add_subdirectory(tests)
endif()

install(TARGETS concordkv concordctl concordkv-bench concordkv-check
                concordkv-gateway
        RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT programs)
install(FILES README.md ARCHITECTURE.md CHANGELOG.md SECURITY.md LICENSE
        DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY docs examples DESTINATION ${CMAKE_INSTALL_DOCDIR}
        USE_SOURCE_PERMISSIONS)
install(CODE "
  cmake_path(APPEND CMAKE_INSTALL_PREFIX \"${CMAKE_INSTALL_DOCDIR}\" OUTPUT_VARIABLE pages)
  execute_process(COMMAND \"${PROJECT_SOURCE_DIR}/scripts/internal/unlink-docs\"
                          \"\$ENV{DESTDIR}\${pages}\" COMMAND_ERROR_IS_FATAL ANY)")
