# Lacre. `make` or `make help` lists the targets.
# demo, build and test need only Go, make and git. Other targets list their Debian packages in needs.TARGET.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
MAKEFLAGS += --no-builtin-rules

# The Go toolchain for all targets. `go` downloads it once. If the download fails, the installed Go is used.
PINNED_GO := go1.27.4
ifndef GOTOOLCHAIN
export GOTOOLCHAIN := $(shell GOTOOLCHAIN=$(PINNED_GO) go version >/dev/null && echo $(PINNED_GO) || echo local)
ifeq ($(GOTOOLCHAIN),local)
$(warning $(PINNED_GO) is not available, so the installed Go is used; GOTOOLCHAIN=local skips the download)
endif
endif

# All targets share these settings, so that nothing is compiled twice. Only the race detector needs cgo.
export CGO_ENABLED := 0
export GOFLAGS := $(strip $(GOFLAGS) -trimpath)

VERSION ?= $(shell tools/release.sh version)
IMAGE_TAG = $(subst +,-,$(VERSION))
LDFLAGS = -X github.com/lacre-metrology/lacre/platform/version.version=$(VERSION)
FUZZTIME ?= 10s
TESTFLAGS ?=
DIFFER ?= --count 200 # `make interop-py DIFFER=--all` flips every bit
BENCH ?= .
COUNT ?= 6
OLD ?= main
PACKAGES ?= ./...
MEASURE ?= /tmp/lacre-measure
ARCHS ?= # package architectures (amd64, arm64); empty means this machine's
# Each tier starts these packages first, so that no core is idle at the end.
SLOWEST := ./cli/tests ./cli/tests/bench ./testbed/demo ./services/ledger ./services/ledger/internal/...
ONLY ?=
INCIDENTS ?= # names of files in testbed/drills/links, without .sh
SHOTS ?= # directory for the screenshots of `make browser`
# Releases: the oldest, the last one without register proofs, and the newest. Each may also be set to a commit.
PREVIOUS ?= 0.1.0
RELEASED ?= 0.2.0
NEWEST ?= $(shell tools/release.sh newest)
AGE ?= # flags for `lacre bench age`
DURATION ?= 60s
MEASUREMENTS ?= 1000000
SEED ?= $(LACRE_SEED)
ROBUSTNESS ?= # more flags for the robustness suite, such as -v or -dir

# Many tests wait, so twice as many packages and tests run at once as there are cores. go vet runs in `make lint`.
AT_ONCE := $(shell echo $$((2 * $$(getconf _NPROCESSORS_ONLN))))
COMMON_TESTFLAGS := -vet=off -p $(AT_ONCE) -parallel $(AT_ONCE)
GO_TEST := go test $(COMMON_TESTFLAGS)
RUN_TIER := go run ./internal/testtier/run
TIER_FLAGS = $(COMMON_TESTFLAGS) -timeout 30m $(TESTFLAGS)

# Unless TMPDIR is set, tests keep their files in /dev/shm, if it has 8 GiB free and allows programs. Flushing a disk
# takes much of their time otherwise.
IN_MEMORY := $(if $(TMPDIR),,$(shell findmnt -nbo AVAIL,OPTIONS /dev/shm 2>/dev/null | \
	awk '$$1 >= 2 ^ 33 && $$2 !~ /noexec/ {print "TMPDIR=/dev/shm"; exit}'))

# The race detector's reports need no DWARF, which takes a tenth of the compiler's time.
RACE := -race -gcflags=all=-dwarf=false

# NAME_MISSING precedes a command that runs tests. It finds the optional programs that are missing, and names them when
# the shell exits, even after a failure.
PROBE := internal/testneed/packages.sh
NAME_MISSING := export LACRE_MISSING="$$($(PROBE) missing $$($(PROBE) list test))"; \
	name_missing() { \
		if [ "$$(go env GOVERSION)" != $(PINNED_GO) ] && [ -z "$${REQUIRE_PROGRAMS:-}" ]; then \
			printf '\nOne test needs $(PINNED_GO). To download and use it, set GOTOOLCHAIN=$(PINNED_GO).\n'; \
		fi; \
		if [ -n "$$LACRE_MISSING" ]; then \
			printf '\nTests are skipped if their program is missing or too old. To run them, on Debian:\n'; \
			echo "  apt-get install $$LACRE_MISSING"; \
		fi; \
	}; trap name_missing EXIT;

COMMANDS := $(wildcard services/*/cmd/*) $(wildcard cli/cmd/lacre)
PORTS := windows/amd64 darwin/arm64 linux/arm linux/arm64
PORTED := ./cli/cmd/lacre ./meter/... ./examples/meter-go
BASELINE := proto/baseline.binpb
PLUGINS := bin/protoc-gen-go bin/protoc-gen-go-grpc
TOOL_SOURCES := $(wildcard $(patsubst %,tools/%/*.go,api cross imports docs fuzz reach))

##@ Build and run

.PHONY: help
help: ## list the targets
	@awk 'BEGIN {FS = ":.*## "} /^##@/ {printf "\n%s\n", substr($$0, 5)} \
		/^needs\./ {sub(/.*=/, ""); needs = needs $$0} \
		/^[a-z][a-z-]*:.*## / {printf "  %-18s %s\n", $$1, $$2; \
			if (needs) printf "%21sneeds%s\n", "", needs; needs = ""}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build all programs into bin/ as static binaries
	$(if $(COMMANDS),,$(error no command found under services/*/cmd or cli/cmd))go build -ldflags '$(LDFLAGS)' -o bin/ $(addprefix ./,$(COMMANDS))

.PHONY: demo
demo: ## run an end-to-end demonstration: four organisations, ten meters, 1,000 vehicles
	go build -ldflags '$(LDFLAGS)' -o bin/ ./cli/cmd/lacre
	bin/lacre demo

.PHONY: tutorial-short
tutorial-short: build ## run the commands in the README and in the first tutorial
	docs/tutorials/first-measurement.sh bin/lacre
	docs/tutorials/pasted.sh bin/lacre $(wildcard bin/buf)

.PHONY: tutorial
needs.tutorial := clang-19 lld-19 curl
tutorial: tutorial-short ## run the commands in all tutorials
	docs/tutorials/founding.sh bin
	docs/tutorials/notified-body.sh bin/lacre
	docs/tutorials/your-own-instrument.sh bin/lacre

.PHONY: examples
needs.examples := gcc libc6-dev libssl-dev openssl rustc libstd-rust-dev-wasm32 lld-19
needs.examples += python3-cryptography python3-grpcio python3-protobuf protobuf-compiler protobuf-compiler-grpc
examples: build ## run the example meters in Go, Python and C, and the module in Rust
	examples/check.sh bin

.PHONY: images
needs.images := docker.io
images: build ## build a FROM scratch container image for each program
	deploy/container/images.sh bin '$(IMAGE_TAG)'

.PHONY: packages
packages: bin/nfpm ## build .deb, .rpm and .tar.gz packages into dist/, for this machine or for ARCHS="amd64 arm64"
	deploy/packages/build.sh bin/nfpm '$(VERSION)' $(ARCHS)

##@ Test

.PHONY: test
test: ## run the quick tier: the package tests, samples of the long searches, and one pass through the programs
	@echo "Running the quick tests. This takes a few minutes, and longer the first time."
	@$(NAME_MISSING) $(IN_MEMORY) $(RUN_TIER) quick '$(SLOWEST) ./...' $(TIER_FLAGS)

.PHONY: test-short
test-short: ## run the quick tier of PACKAGES (default: all), except tests that start processes or compute for seconds
	@$(IN_MEMORY) $(RUN_TIER) quick '$(PACKAGES)' -short $(TIER_FLAGS)

.PHONY: test-integration
test-integration: ## run the Go tests that `test` leaves out, and then all the ledger's tests with the BFT engine
	@$(NAME_MISSING) \
	$(IN_MEMORY) $(RUN_TIER) integration '$(SLOWEST) ./...' $(TIER_FLAGS) && \
	printf '\nRunning the tests of the ledger with the BFT engine.\n' && \
	$(IN_MEMORY) $(RUN_TIER) both ./services/ledger $(TIER_FLAGS) -bft

.PHONY: test-sockets
test-sockets: ## run the ledger's tests on real sockets, the real clock and the disk
	$(GO_TEST) -timeout 30m $(TESTFLAGS) ./services/ledger ./services/ledger/internal/ordering/raft -sockets
	$(GO_TEST) -timeout 30m $(TESTFLAGS) ./services/ledger/internal/storage

.PHONY: race
needs.race := gcc libc6-dev
race: ## run the tests of PACKAGES (default: all) with the race detector
	@$(NAME_MISSING) CGO_ENABLED=1 $(IN_MEMORY) go test -vet=off $(RACE) -timeout 45m $(TESTFLAGS) $(PACKAGES)

.PHONY: warm-cache
warm-cache: # compiles what `test`, `verify`, `lint` and `race` of PACKAGES need, but writes only Go's cache
	go list -export -deps -test ./... >/dev/null
	for module in tools/buf tools/lint; do GOWORK=off go list -C $$module -export -deps tool >/dev/null; done
	CGO_ENABLED=1 go list $(RACE) -export -deps -test $(PACKAGES) >/dev/null

.PHONY: cross
cross: bin/cross ## type-check lacre and the meter SDK for Windows, macOS and ARM
	bin/cross -for '$(PORTS)' $(PORTED)

.PHONY: cross-build
cross-build: ## build lacre and the example meter for Windows, macOS and ARM into bin/ports/
	for port in $(PORTS); do \
		GOOS=$${port%/*} GOARCH=$${port#*/} GOARM=7 go build -ldflags '$(LDFLAGS)' -o bin/ports/$$port/ $(PORTED); \
	done

.PHONY: arm
needs.arm := qemu-user
arm: ## check the test vectors, and the results and fuel of the built-in modules, on emulated 32-bit and 64-bit ARM
	tools/arm.sh

.PHONY: compose
needs.compose := docker.io docker-compose
compose: images ## test four organisations as four Compose projects
	testbed/drills/compose.sh bin '$(IMAGE_TAG)'

.PHONY: units
needs.units := systemd dbus iproute2 procps sqlite3
units: build ## run every systemd unit under a real systemd in separate namespaces (needs root)
	testbed/drills/units.sh bin

.PHONY: packages-check
needs.packages-check := mmdebstrap lintian systemd dbus iproute2 procps
packages-check: packages bin/debian.tar ## install, upgrade and remove the .deb on a fresh Debian system running a network (needs root)
	testbed/drills/packages.sh dist bin/debian.tar

bin/debian.tar: # about 150 MB, built once; delete it to get a newer one
	mkdir -p bin && mmdebstrap --quiet --variant=minbase --include=systemd,dbus trixie $@

.PHONY: disk
needs.disk := e2fsprogs curl
disk: build ## check that a replica reports a full or read-only disk and resumes afterwards (needs root and loop devices)
	testbed/drills/disk.sh bin

.PHONY: machines
needs.machines := systemd dbus iproute2 procps
machines: packages ## follow docs/operate/deploy.md on four empty machines, then lose one of them (needs root)
	testbed/drills/machines.sh dist

.PHONY: rolling
needs.rolling := openssl
rolling: build ## upgrade from PREVIOUS, restart nodes and expire certificates under load; no submission may fail
	testbed/drills/previous.sh '$(PREVIOUS)' bin/previous
	testbed/drills/rolling.sh bin $$([ -x bin/previous/lacre ] && echo bin/previous)

.PHONY: model
needs.model := spin gcc libc6-dev
model: ## search the model of certification
	go test -count=1 -timeout 30m ./testbed/robustness/internal/model -all

.PHONY: same-blocks
same-blocks: ## check that release NEWEST produces the same blocks
	tools/same-blocks.sh '$(NEWEST)'

.PHONY: upgrade
upgrade: build ## compare the blocks of RELEASED, and upgrade its network to the newest record version under load
	tools/same-blocks.sh '$(RELEASED)'
	testbed/drills/previous.sh '$(RELEASED)' bin/released
	testbed/drills/upgrade.sh bin bin/released

.PHONY: releases
needs.releases := python3-cryptography
releases: DRILLED = $(PREVIOUS) $(RELEASED) 0.3.0 $(NEWEST)
releases: build ## upgrade a network of 0.3.0 with two notified bodies, and test each release's meter and verifier on it
	for release in $(DRILLED); do testbed/drills/previous.sh $$release bin/releases/$$release; done
	testbed/drills/reports.sh bin $(addprefix bin/releases/,$(DRILLED))
	testbed/drills/releases.sh bin $(addprefix bin/releases/,$(DRILLED))

.PHONY: changes
needs.changes := iproute2 openssl
changes: build ## apply every change in docs/operate/changes to a running network, and rehearse the loss or theft of each key
	testbed/drills/changes.sh bin
	testbed/drills/keys.sh bin

.PHONY: links
needs.links := nftables iproute2 curl
links: build ## run INCIDENTS (default: all) with packet loss and delay while meters submit samples (needs root and TUN)
	testbed/drills/links.sh bin $(INCIDENTS)

.PHONY: monitoring
needs.monitoring := prometheus
monitoring: ## check and test the alert rules, and parse the dashboard's queries
	for rules in alerts monitor; do promtool check rules deploy/monitoring/$$rules.yaml; done
	promtool test rules deploy/monitoring/alerts_test.yaml deploy/monitoring/monitor_test.yaml
	for config in machine central; do promtool check config --syntax-only deploy/monitoring/$$config.yaml; done
	rules=$$(mktemp) && trap 'rm -f "$$rules"' EXIT && \
	go test -count=1 -run TestDashboard ./operate/serviceconfig -rules "$$rules" && promtool check rules "$$rules"

.PHONY: curl
curl: build bin/buf ## run every call in docs/reference/api.md using only buf curl and gRPC reflection
	tools/curl.sh bin/lacre bin/buf

.PHONY: interop-py
needs.interop-py := python3-cryptography python3-asn1crypto mypy openssl
interop-py: ## test the Python verifier and meter
	examples/verify-py/interop.sh $(DIFFER)

.PHONY: browser
needs.browser := chromium firefox-esr openssl
browser: build ## test the web site in real browsers
	cd interop/browser && GOWORK=off go test -vet=off -count=1 -timeout 40m $(TESTFLAGS) ./... \
		$(addprefix -shots ,$(abspath $(SHOTS)))

.PHONY: hsm
needs.hsm := softhsm2 opensc openssl
hsm: build ## sign an approval with keys in a PKCS#11 token
	examples/signer/pkcs11-test.sh bin/lacre

.PHONY: interop
needs.interop := openssl
interop: build ## check that third-party libraries can read checkpoints, cosignatures, proofs, tiles and approvals
	cd interop && GOWORK=off go test -vet=off -count=1 -timeout 30m ./...

.PHONY: mirror
needs.mirror := postgresql sqlite3
mirror: ## run the mirror's tests and recipes against PostgreSQL as well as SQLite
	LACRE_POSTGRES=1 REQUIRE_PROGRAMS=1 $(IN_MEMORY) $(GO_TEST) -count=1 -timeout 30m ./services/mirror/...

.PHONY: pgbouncer
needs.pgbouncer := postgresql pgbouncer
pgbouncer: ## run the mirror through PgBouncer, into a LATIN1 database
	LACRE_PGBOUNCER=1 $(IN_MEMORY) $(GO_TEST) -count=1 -timeout 30m -run PgBouncer ./services/mirror/internal/service

.PHONY: outside
outside: ## install this commit and import its SDK from a plain git URL, outside the checkout
	tools/outside.sh

.PHONY: fuzz
fuzz: bin/fuzz ## run every fuzz target for FUZZTIME (default: 10s)
	bin/fuzz -time $(FUZZTIME)

.PHONY: fuzz-campaign
fuzz-campaign: bin/fuzz ## run every fuzz target, or those that match ONLY, for 10 minutes each and print a summary
	bin/fuzz -time $(if $(filter command line,$(origin FUZZTIME)),$(FUZZTIME),10m) -only '$(ONLY)'

.PHONY: fuzz-corpus
fuzz-corpus: bin/fuzz ## copy a few small inputs found by fuzzing into each testdata/fuzz
	bin/fuzz -keep 12 -only '$(ONLY)'

.PHONY: tamper
tamper: ## flip every bit of receipts, bundles, a small ledger and its Raft log (the gate flips only a sample)
	LACRE_TAMPER=all go test -v -timeout 60m -run 'TestB2_(Every|NoUse)' ./core/receipt
	LACRE_TAMPER=all go test -v -timeout 60m -run 'FlippedBit|ABitThatFlips' ./services/ledger/internal/ordering/raft ./services/ledger/internal/storage

.PHONY: standing
standing: ## compare HISTORIES (default: 20,000) generated histories with the assessment, and SURFACES (default: 50) with every surface
	$(IN_MEMORY) $(GO_TEST) -v -count=1 -timeout 4h ./cli/tests/standing -run TestCore -histories $(or $(HISTORIES),20000)
	$(IN_MEMORY) $(GO_TEST) -v -count=1 -timeout 4h ./cli/tests/standing -run 'TestSurfaces|TestEverySubset' \
		-histories $(or $(SURFACES),50)

.PHONY: intentions
intentions: ## carry out HISTORIES (default: 10,000) generated histories of an examiner's intentions, and compare the ledger
	$(GO_TEST) -v -count=1 -timeout 4h ./cli/tests/intentions -histories $(or $(HISTORIES),10000)

.PHONY: recompute
needs.recompute := python3-cryptography nodejs
recompute: ## compare the Python verifier with Lacre and Node on modules, and on ASSESSED (default: 100) histories
	REQUIRE_PROGRAMS=1 $(GO_TEST) -v -count=1 -timeout 4h ./cli/tests/recompute -long
	REQUIRE_PROGRAMS=1 $(IN_MEMORY) $(GO_TEST) -v -count=1 -timeout 4h ./cli/tests/standing -run TestPython \
		-histories $(or $(ASSESSED),100)

.PHONY: bills
bills: ## compare the bills of DELIVERIES (default: 100,000) generated deliveries with the truth
	$(GO_TEST) -v -count=1 -timeout 4h ./audit/internal/billing -run TestBillsAgree -deliveries $(or $(DELIVERIES),100000)

MUTATED := core/receipt/*.go core/state/*.go audit/internal/billing/*.go audit/internal/renewal/*.go
MUTATED += audit/receiptcheck/renewal.go
# The packages whose tests run against the mutants. Those that kill the most in the least time come first.
KILLERS ?= ./core/state ./core/receipt ./audit/internal/billing ./audit/internal/renewal ./audit/receiptcheck \
	./audit/bills ./audit/measurements ./audit/receiptpage ./cli/tests/decades ./cli/tests/standing
.PHONY: mutants
mutants: bin/mutants ## plant MUTANTS (default: 100) faults chosen by SEED, and count those that the tests of KILLERS find
	$(IN_MEMORY) bin/mutants -in '$(MUTATED)' -seed $(or $(SEED),$$RANDOM) -sample $(or $(MUTANTS),100) \
		-only '$(ONLY)' $(KILLERS)

.PHONY: join
join: ## join a replica to a ledger of MEASUREMENTS (default: a million), by replay and from a snapshot; takes several minutes
	LACRE_JOIN='$(MEASUREMENTS)' go test -v -count=1 -timeout 4h -run TestJoiningALargeLedger ./services/ledger

.PHONY: soak
soak: build ## check that no process grows over SOAK measurements (default: ten million, which takes an hour and 40 GB of disk)
	PATH='$(CURDIR)/bin':$$PATH go test -vet=off -v -count=1 -timeout 0 -run TestSoak ./testbed/bench \
		-soak $(or $(SOAK),10000000) $(TESTFLAGS)

.PHONY: robustness-programs
robustness-programs: # the programs with failpoints, and the suite itself
	go build -tags robustness -o bin/robustness/ $(addprefix ./,$(wildcard services/*/cmd/*)) ./testbed/robustness ./cli/cmd/lacre

.PHONY: robustness
needs.robustness := spin gcc
robustness: robustness-programs ## inject faults for DURATION (default: 60s) using SEED (default: random)
	go test -tags robustness -count=1 -run WhileTheLeaderLies ./services/ledger/internal/ordering/bft
	bin/robustness/robustness -bin bin/robustness -duration $(DURATION) $(addprefix -seed ,$(SEED)) $(ROBUSTNESS)

HISTORIES ?= 4
.PHONY: histories
needs.histories := openssl strace
histories: build ## run the runbooks in HISTORIES random orders from SEED, or in the one HISTORY
	$(GO_TEST) -count=1 -timeout 0 -parallel $(or $(JOBS),3) -v ./testbed/robustness/histories -args -bin '$(CURDIR)/bin' \
		-cases -histories $(HISTORIES) -seed $(or $(SEED),$$RANDOM) -history '$(HISTORY)'

.PHONY: campaigns
needs.campaigns := spin gcc openssl strace
campaigns: ## run the long pre-release suites (tamper, join, soak, histories, robustness, fuzz-campaign); takes several hours
	$(MAKE) tamper
	$(MAKE) join
	$(MAKE) soak
	$(MAKE) histories HISTORIES=50
	$(MAKE) robustness DURATION=60m
	$(MAKE) robustness DURATION=30m ROBUSTNESS='-round-trip 300ms -loss 0.02'
	$(MAKE) robustness DURATION=20m ROBUSTNESS='-ordering bft -replicas 7 -lineup liars'
	$(MAKE) fuzz-campaign

.PHONY: bench
bench: ## run the benchmarks that match BENCH in PACKAGES (default: all)
	go test -run '^$$' -bench '$(BENCH)' -benchmem $(PACKAGES)

.PHONY: benchstat
benchstat: bin/benchstat ## compare the benchmarks that match BENCH in PACKAGES with commit OLD (default: main), COUNT (default: 6) times each
	tools/benchstat.sh bin/benchstat '$(OLD)' '$(BENCH)' '$(COUNT)' $(PACKAGES)

.PHONY: measure
measure: build ## measure throughput, latency and cost, and write them to MEASURE (default: /tmp/lacre-measure); takes about 20 minutes
	tools/measure.sh bin/lacre '$(MEASURE)'

.PHONY: age
age: build ## time every command that reads the ledger, on a small ledger and on one 100 times larger; takes about five minutes
	bin/lacre bench age $(AGE)

.PHONY: lint
lint: bin/golangci-lint ## lint all Go modules, including the tools
	bin/golangci-lint run ./...
	cd tools && GOWORK=off ../bin/golangci-lint run ./...
	cd interop && GOWORK=off ../bin/golangci-lint run ./...
	cd interop/browser && GOWORK=off ../../bin/golangci-lint run ./...
	cd examples/verify-go && ../../bin/golangci-lint run ./...

.PHONY: lint-scripts
needs.lint-scripts := shellcheck flake8
lint-scripts: ## lint the shell and Python files, except the older ones in tools/unlinted.txt
	tools/lint-scripts.sh

.PHONY: vuln
vuln: bin/govulncheck ## check for known vulnerabilities, or report that the check could not run (needs network access)
	tools/vuln.sh

##@ Maintain

.PHONY: env
env: ## print the settings that let go commands share this build's cache: eval "$(make env)"
	@echo "export GOTOOLCHAIN=$(GOTOOLCHAIN) CGO_ENABLED=$(CGO_ENABLED) GOFLAGS='$(GOFLAGS)'"

.PHONY: generate
generate: bin/buf $(PLUGINS) ## regenerate gen/ from proto/
	rm -rf gen
	bin/buf generate

.PHONY: page
page: ## rebuild the committed WebAssembly verifier for browsers
	go run ./services/public/page/makepage

.PHONY: tidy
tidy: ## run go mod tidy on the main module and examples/verify-go
	GOWORK=off go mod tidy
	cd examples/verify-go && GOWORK=off go mod tidy

.PHONY: verify
verify: verify-imports verify-generated verify-proto verify-api verify-pure verify-module-digest verify-page verify-docs verify-reach verify-deploy ## run all verify-* checks; modifies no source files

.PHONY: verify-imports
verify-imports: bin/imports ## check import directions, that core is pure, and that every go.mod is tidy
	bin/imports
	GOWORK=off go mod tidy -diff
	cd examples/verify-go && GOWORK=off go mod tidy -diff
	cd tools && GOWORK=off go vet ./... && GOWORK=off go test ./...
	cd interop && GOWORK=off go vet ./... && GOWORK=off go mod tidy -diff
	cd interop/browser && GOWORK=off go vet ./... && GOWORK=off go mod tidy -diff

.PHONY: verify-generated
verify-generated: bin/buf $(PLUGINS) ## check that gen/ matches proto/
	@fresh=$$(mktemp -d) && trap 'rm -rf "$$fresh"' EXIT && bin/buf generate --output "$$fresh" && \
	diff -r "$$fresh/gen" gen && echo "gen/ matches proto/" || { echo "gen/ differs from proto/: run make generate" >&2; exit 1; }

.PHONY: verify-proto
verify-proto: bin/buf ## lint the protos and check them for breaking changes against the baseline
	bin/buf lint
	bin/buf format --diff --exit-code
	bin/buf breaking --against $(BASELINE)

.PHONY: verify-api
verify-api: bin/api ## check that exported Go names remain compatible and that new public packages are documented
	bin/api

.PHONY: baseline
baseline: bin/buf bin/api ## record the current protos and exported Go names as the baselines (part of a release)
	bin/buf build --output $(BASELINE)
	bin/api -write

.PHONY: verify-pure
verify-pure: ## check that core builds for the browser
	GOOS=js GOARCH=wasm go build ./core/...

.PHONY: verify-module-digest
verify-module-digest: ## check that the C sources reproduce the committed modules byte for byte (if clang-19 is installed)
	tools/module-digest.sh

.PHONY: verify-page
verify-page: ## check that the browser verifier matches the source, and type-check the scripts (if tsc is installed)
	go run ./services/public/page/makepage -check
	if command -v tsc >/dev/null; then tsc -p services/public/pages; \
	tsc --noEmit --strict --allowJs --checkJs --target es2020 cli/tests/recompute/call.js; \
	else echo "tsc is missing: the scripts' types are not checked"; [ -z "$${REQUIRE_TSC:-}" ]; fi

.PHONY: verify-docs
verify-docs: bin/docs ## check that links, decision records, make targets and tests named in the documentation exist
	bin/docs

.PHONY: verify-reach
verify-reach: bin/reach ## check the list of the verifier's files in docs/inspect.md, and their length
	bin/reach

.PHONY: verify-deploy
verify-deploy: ## check the example configurations, and the metrics and runbooks that alerts and the dashboard refer to
	go test -vet=off -count=1 -run "TestDeployExamples|TestAlerts|TestDashboard" ./operate/serviceconfig

##@ Tools (pinned in tools/, outside the workspace)

.PHONY: tools
tools: bin/api bin/buf bin/golangci-lint bin/imports bin/docs bin/fuzz bin/reach $(PLUGINS) ## build the tools for `verify`, `lint` and `fuzz` into bin/

bin/buf: tools/buf/go.mod tools/buf/go.sum
	cd tools/buf && GOWORK=off GOBIN='$(CURDIR)/bin' go install tool
	@touch $@

bin/golangci-lint: tools/lint/go.mod tools/lint/go.sum
	cd tools/lint && GOWORK=off GOBIN='$(CURDIR)/bin' go install tool
	@touch $@

bin/nfpm: tools/nfpm/go.mod tools/nfpm/go.sum
	cd tools/nfpm && GOWORK=off GOBIN='$(CURDIR)/bin' go install tool
	@touch $@

bin/protoc-gen-go: PACKAGE := google.golang.org/protobuf/cmd/protoc-gen-go
bin/protoc-gen-go-grpc: PACKAGE := google.golang.org/grpc/cmd/protoc-gen-go-grpc
bin/govulncheck: PACKAGE := golang.org/x/vuln/cmd/govulncheck
bin/benchstat: PACKAGE := golang.org/x/perf/cmd/benchstat
$(PLUGINS) bin/govulncheck bin/benchstat: tools/go.mod tools/go.sum
	cd tools && GOWORK=off go build -o '$(CURDIR)/$@' $(PACKAGE)
	@touch $@

bin/api bin/cross bin/imports bin/docs bin/fuzz bin/reach &: tools/go.mod tools/go.sum $(TOOL_SOURCES)
	cd tools && GOWORK=off go build -o '$(CURDIR)/bin/' ./api ./cross ./imports ./docs ./fuzz ./reach

bin/mutants: tools/go.mod tools/go.sum $(wildcard tools/mutants/*)
	cd tools && GOWORK=off go build -o '$(CURDIR)/$@' ./mutants
	@touch $@

# Before anything is built, stop if a target on the command line lacks a package. This must follow every needs.TARGET.
NEEDED := $(sort $(foreach goal,$(MAKECMDGOALS),$(needs.$(goal))))
ifneq ($(findstring -run,$(TESTFLAGS)),) # only one browser test uses Firefox, and that test names it
NEEDED := $(filter-out firefox-esr,$(NEEDED))
endif
MISSING := $(if $(NEEDED),$(shell $(PROBE) missing $(NEEDED)))
ifneq ($(MISSING),)
$(error `make $(MAKECMDGOALS)` needs programs that are missing or too old. On Debian, run `apt-get install $(MISSING)`)
endif
