# Each test has the label of one tier, which decides the check that runs it:
#
#   tier-quick   scripts/check quick. It may need only the packages of `install-deps quick`
#   tier-usual   scripts/check also runs these
#   tier-rest    .ci/run also runs all others
#
# The lists have regular expressions for the names of tests.
set(tier_quick
    # Every unit test, parser and scenario.
    "^(util|raftlog|snapshot|persist|node|gateway|cli|bench)/" "^fuzz/" "^sim/scenario/"
    # Crashes of the storage, a restore and a backup; random programs of the library.
    "^crash/(raftlog|programs|states/(log|snapshot|data_dir|restore|follow))$"
    # Random simulations, with and without a gateway.
    "^sim/(random_first|gateway)$"
    # Real clusters.
    "^cluster/test_(commands|ctl_shell|gateway_password|kill|silent_leader)$"
    # Parts of longer tests: gateways, backups and restores (quick.cmake).
    "^quick/"
    "^tidy/(commands|docs|layers|libraft|manual|mutants|owners|quotes|tiers|version|words)$")
set(tier_usual "^sim/" "^cluster/" "^tidy/format$")
# These clusters take too long for that tier.
set(slow_clusters "^cluster/(bench.*|across|direct|nearest|grouping|routes|monitoring)$"
    "^cluster/test_(backup_.*|btrfs|command_cost|lives|long_life|move|power|volumes)$")

# Label the tests of the current directory. Call it after the last of them.
function(label_tiers)
  foreach(list tier_quick tier_usual slow_clusters)
    list(JOIN ${list} "|" ${list})
  endforeach()
  get_directory_property(names TESTS)
  foreach(name ${names})
    set(tier rest)
    if(name MATCHES "${tier_quick}")
      set(tier quick)
    elseif(name MATCHES "${tier_usual}" AND NOT name MATCHES "${slow_clusters}")
      set(tier usual)
    endif()
    set_property(TEST ${name} APPEND PROPERTY LABELS tier-${tier})
  endforeach()
endfunction()

# tidy/tiers checks that each expression still selects a test.
string(JOIN "\n" patterns ${tier_quick} ${tier_usual} ${slow_clusters})
file(WRITE ${CMAKE_BINARY_DIR}/tiers.txt "${patterns}\n")
