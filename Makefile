# Shortcuts for scripts/ and CMake.
#
#   make             build into build/release
#   make DEBUG=1     build with checks and debug logging into build/debug
#   make check       the check before a merge;  make check-quick, make check-long: tests/README.md
#   make demo        a short tour with three nodes
#   make conformance compare replies with a real redis-server; docs/COMMANDS.md
#   make coverage    test coverage of the storage folders
#   make cluster     start three containers;  make cluster-down: stop them
#   make failover    measure those containers while their leader is killed
PRESET = $(if $(filter-out 0,$(DEBUG)),debug,release)

all:
	scripts/build $(PRESET)

check:
	scripts/check

check-quick:
	scripts/check quick

check-long:
	scripts/check long

conformance:
	scripts/conformance

coverage:
	scripts/coverage

demo:
	scripts/demo

cluster:
	scripts/cluster up

cluster-down:
	scripts/cluster down

failover:
	scripts/failover

format:
	scripts/format

install: all
	cmake --install build/$(PRESET) $(if $(PREFIX),--prefix $(PREFIX))

clean:
	rm -rf build

.PHONY: all check check-quick check-long conformance coverage demo cluster cluster-down \
	failover format install clean
