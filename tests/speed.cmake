# Settings that make the tests faster, and do not change what they find.

# The tests are over 300 programs, which gold links in half the time.
include(CheckLinkerFlag)
check_linker_flag(C -fuse-ld=gold CONCORDKV_HAS_GOLD)
if(CONCORDKV_HAS_GOLD AND CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  add_link_options(-fuse-ld=gold LINKER:--build-id=none)
endif()

# lib/keep_shadow.c needs the static runtime. Tests with real nodes keep the shared one:
# under lib/sanitized.sh, the static one hangs after it has reported undefined behavior.
if(CONCORDKV_SANITIZE STREQUAL address AND CMAKE_C_COMPILER_ID STREQUAL GNU)
  add_library(keep_shadow STATIC lib/keep_shadow.c)
  target_link_options(keep_shadow INTERFACE -static-libasan -static-libubsan
                      LINKER:--wrap=_ZN11__sanitizer22ReleaseMemoryPagesToOSEmm
                      LINKER:--wrap=_ZN11__sanitizer16internal_memmoveEPvPKvm)
  set(without_nodes "^(unit|fuzz|sim|test)_|^(crash_enumerate|fault_injection)")
  link_libraries(
    $<$<BOOL:$<FILTER:$<TARGET_PROPERTY:NAME>,INCLUDE,${without_nodes}>>:keep_shadow>)
endif()

# The environment of tests in which logs and simulated disks come and go. If malloc keeps
# their memory, and in large pages, a run takes a fifth less time.
string(JOIN : keep_memory GLIBC_TUNABLES=glibc.malloc.hugetlb=1
       glibc.malloc.mmap_threshold=33554432 glibc.malloc.trim_threshold=1073741824)
