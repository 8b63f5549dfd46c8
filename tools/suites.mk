# The suites beyond the tiers of Go tests. The Makefile includes this file, and `make help-all` lists its targets.
# docs/testing.md#which-suite-to-run says when to run each.

FUZZTIME ?= 10s
DIFFER ?= --count 200 # `make interop-py DIFFER=--all` flips every bit
INTEROP_TAGS ?= sigstore # empty replaces sigstore's time-stamping server, which takes minutes to compile, by OpenSSL
BENCH ?= .
COUNT ?= 6
OLD ?= main
MEASURE ?= /tmp/lacre-measure
ONLY ?=
INCIDENTS ?= # names of files in testbed/drills/links, without .sh
SHOTS ?= # directory for the screenshots of `make browser`
# The release from which the drills start. It may also be set to a commit.
NEWEST ?= $(shell tools/release.sh newest)
AGE ?= # flags for `lacre bench age`
DURATION ?= 60s
MEASUREMENTS ?= 1000000
SEED ?= $(LACRE_SEED)
ROBUSTNESS ?= # more flags for the robustness suite, such as -v or -dir
PORTS := windows/amd64 darwin/arm64 linux/arm linux/arm64
PORTED := ./cli/cmd/lacre ./meter/... ./examples/meter-go

##@ Suites: tutorials, examples and other software

.PHONY: tutorial-short
tutorial-short: build ## run the commands in the README, and in the first, the cluster's and the integrators' tutorial
	docs/tutorials/first-measurement.sh bin/lacre
	docs/tutorials/pasted.sh bin/lacre $(wildcard bin/buf)
	docs/tutorials/cluster.sh bin/lacre
	docs/tutorials/integrate.sh bin/lacre

.PHONY: tutorial
needs.tutorial := clang-19 lld-19 curl
tutorial: tutorial-short ## run the commands in all tutorials
	docs/tutorials/founding.sh bin
	docs/tutorials/notified-body.sh bin/lacre
	docs/tutorials/your-own-instrument.sh bin/lacre

.PHONY: examples
needs.examples := gcc libc6-dev libssl-dev openssl rustc libstd-rust-dev-wasm32 lld-19 cargo librust-libm-dev
needs.examples += python3-cryptography python3-grpcio python3-protobuf protobuf-compiler protobuf-compiler-grpc
examples: build ## run the example meters in Go, Python and C, and the modules in Rust
	examples/check.sh bin

.PHONY: firmware
needs.firmware := qemu-system-arm gcc-arm-none-eabi picolibc-arm-none-eabi dpkg-dev python3-cryptography mypy
firmware: build ## boot the Cortex-M0 firmware in QEMU, disturb it, verify its receipts and measure it
	/usr/bin/python3 -m mypy --strict --cache-dir /dev/null examples/firmware-m0
	examples/firmware-m0/check.py bin

.PHONY: curl
curl: build bin/buf ## run every call in docs/reference/api.md using only buf curl and gRPC reflection
	tools/curl.sh bin/lacre bin/buf

.PHONY: interop
needs.interop := openssl
interop: build ## check that third-party libraries can read checkpoints, cosignatures, proofs, tiles and approvals
	cd interop && GOWORK=off go test -vet=off -count=1 -timeout 30m -tags '$(INTEROP_TAGS)' ./...

.PHONY: interop-py
needs.interop-py := python3-cryptography python3-asn1crypto mypy openssl
interop-py: ## test the Python verifier and meter
	examples/verify-py/interop.sh $(DIFFER)
	/usr/bin/python3 -m mypy --strict --ignore-missing-imports --allow-subclassing-any --cache-dir /dev/null \
		--follow-imports silent examples/meter-py/retries.py examples/meter-py/test_retries.py
	MYPYPATH=examples/verify-py /usr/bin/python3 -m mypy --ignore-missing-imports --no-strict-optional \
		--cache-dir /dev/null --follow-imports silent examples/meter-py/main.py # its calls of the verifier

.PHONY: browser
needs.browser := chromium firefox-esr openssl clang-19 lld-19 wasi-libc libclang-rt-19-dev-wasm32
needs.browser += python3-sphinx python3-myst-parser python3-sphinx-rtd-theme
browser: build docs ## test the web site, the office and the manual's site in real browsers
	cd interop/browser && GOWORK=off go test -vet=off -count=1 -timeout 40m $(TESTFLAGS) ./... \
		$(addprefix -shots ,$(abspath $(SHOTS)))

.PHONY: hsm
needs.hsm := softhsm2 opensc openssl
hsm: build ## sign an approval with keys in a PKCS#11 token
	examples/signer/pkcs11-test.sh bin/lacre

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

##@ Suites: other systems

.PHONY: cross
cross: bin/cross ## type-check lacre and the meter SDK for Windows, macOS and ARM, and all tests for macOS
	bin/cross -for '$(PORTS)' $(PORTED)
	bin/cross -test -for darwin/arm64 ./...

.PHONY: cross-build
cross-build: ## build lacre and the example meter for Windows, macOS and ARM into bin/ports/
	for port in $(PORTS); do \
		GOOS=$${port%/*} GOARCH=$${port#*/} GOARM=7 go build -ldflags '$(LDFLAGS)' -o bin/ports/$$port/ $(PORTED); \
	done

.PHONY: arm
needs.arm := qemu-user
arm: ## check the test vectors, and the results and fuel of the built-in modules, on emulated 32-bit and 64-bit ARM
	tools/arm.sh

##@ Suites: the newest release

.PHONY: same-blocks
same-blocks: ## check that release NEWEST produces the same blocks
	tools/same-blocks.sh '$(NEWEST)'

.PHONY: upgrade
upgrade: build ## upgrade a network of release NEWEST under load, and raise its record version to the newest
	testbed/drills/previous.sh '$(NEWEST)' bin/released
	testbed/drills/upgrade.sh bin bin/released

.PHONY: rolling
needs.rolling := openssl
rolling: build ## upgrade from release NEWEST, restart nodes and expire certificates under load; no submission may fail
	testbed/drills/previous.sh '$(NEWEST)' bin/previous
	testbed/drills/rolling.sh bin $$([ -x bin/previous/lacre ] && echo bin/previous)

.PHONY: released-tutorials
needs.released-tutorials := clang-19 lld-19 curl
released-tutorials: build ## run the tutorials of release NEWEST, edited by tools/upgrade-steps.patch, with today's programs
	tools/released-tutorials.sh '$(NEWEST)' bin

##@ Suites: deployment and operation

.PHONY: compose
needs.compose := docker.io docker-compose iproute2 procps
compose: images ## test four organisations as four Compose projects
	testbed/drills/compose.sh bin '$(IMAGE_TAG)'
	testbed/drills/compose-boot.sh bin '$(IMAGE_TAG)'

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

.PHONY: machines
needs.machines := systemd dbus e2fsprogs iproute2 procps
machines: packages ## follow docs/operate/deploy.md on four empty machines, then lose one of them (needs root and loop devices)
	testbed/drills/machines.sh dist

.PHONY: monitoring
needs.monitoring := prometheus
monitoring: ## check and test the alert rules and the dashboard's queries
	for rules in alerts monitor; do promtool check rules deploy/monitoring/$$rules.yaml; done
	promtool test rules deploy/monitoring/alerts_test.yaml deploy/monitoring/monitor_test.yaml
	for config in machine central; do promtool check config --syntax-only deploy/monitoring/$$config.yaml; done
	dir=$$(mktemp -d) && trap 'rm -rf "$$dir"' EXIT && cp deploy/monitoring/dashboard_test.yaml "$$dir" && \
	go test -count=1 -run TestDashboard ./operate/serviceconfig -rules "$$dir/panels.yaml" && \
	promtool check rules "$$dir/panels.yaml" && promtool test rules "$$dir/dashboard_test.yaml"

.PHONY: changes
needs.changes := e2fsprogs iproute2 openssl
changes: build ## apply every change in docs/operate/changes to a running network, and rehearse the loss or theft of each key (needs root and loop devices)
	testbed/drills/changes.sh bin
	testbed/drills/keys.sh bin

.PHONY: disk
needs.disk := e2fsprogs curl
disk: build ## check that a replica reports a full or read-only disk and resumes afterwards (needs root and loop devices)
	testbed/drills/disk.sh bin

.PHONY: links
needs.links := nftables iproute2 curl
links: build ## run INCIDENTS (default: all) with packet loss and delay while meters submit samples (needs root and TUN)
	testbed/drills/links.sh bin $(INCIDENTS)

.PHONY: haproxy
needs.haproxy := haproxy iproute2 nftables jq
haproxy: build ## run meters through deploy/haproxy.cfg, and through proxies that terminate TLS; needs root
	testbed/drills/haproxy.sh bin
	testbed/drills/haproxy-idle.sh bin

.PHONY: test-sockets
test-sockets: ## run the ledger's tests on real sockets, the real clock and the disk
	$(GO_TEST) -timeout 30m $(TESTFLAGS) ./services/ledger ./services/ledger/internal/ordering/raft -sockets
	$(GO_TEST) -timeout 30m $(TESTFLAGS) ./services/ledger/internal/storage

##@ Suites: models, fuzzing and faults

.PHONY: model
needs.model := spin gcc libc6-dev
model: ## search the model of certification
	go test -count=1 -timeout 30m ./testbed/robustness/internal/model -all

.PHONY: flash
needs.flash := gcc libc6-dev
flash: ## cut the power, fill the disk and damage the files of the Go and C outboxes, with more seeds than the gate
	$(GO_TEST) -count=1 -timeout 30m ./meter/internal/outbox -run Model -seeds 200
	$(GO_TEST) -count=1 -timeout 30m ./examples/meter-c/outboxtest -run Model -seeds 20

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

.PHONY: billfiles
billfiles: ## compare the honest and altered bill files of BILLFILES (default: 2,000) generated histories with the truth
	$(GO_TEST) -v -count=1 -timeout 4h ./audit/billfile -run TestFilesAgree -histories $(or $(BILLFILES),2000)

.PHONY: bills
bills: ## compare the bills of DELIVERIES (default: 100,000) generated deliveries with the truth
	$(GO_TEST) -v -count=1 -timeout 4h ./audit/internal/billing -run TestBillsAgree -deliveries $(or $(DELIVERIES),100000)

.PHONY: exports
exports: ## compare the bills of EXPORTS (default: 100,000) generated utilities' files with the truth
	$(GO_TEST) -v -count=1 -timeout 4h ./cli/internal/metering -run TestBillsAgree -files $(or $(EXPORTS),100000)

.PHONY: floats
floats: ## compare each routine that replaces floating point with Go's arithmetic, on VALUES (default: 100 million) random operands
	$(GO_TEST) -v -count=1 -timeout 4h ./internal/toolchain/lower/routines -run TestRandomOperands \
		-values $(or $(VALUES),100000000)

MUTATED := core/receipt/*.go core/state/*.go audit/internal/billing/*.go audit/internal/renewal/*.go
MUTATED += audit/receiptcheck/renewal.go
# The packages whose tests run against the mutants. Those that kill the most in the least time come first.
KILLERS ?= ./core/state ./core/receipt ./audit/internal/billing ./audit/internal/renewal ./audit/receiptcheck \
	./audit/bills ./audit/measurements ./audit/receiptpage ./cli/tests/decades ./cli/tests/standing
.PHONY: mutants
mutants: bin/mutants ## plant MUTANTS (default: 100) faults chosen by SEED, and count those that the tests of KILLERS find
	$(IN_MEMORY) bin/mutants -in '$(MUTATED)' -seed $(or $(SEED),$$RANDOM) -sample $(or $(MUTANTS),100) \
		-only '$(ONLY)' $(KILLERS)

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

.PHONY: robustness-programs
robustness-programs: # the programs with failpoints, and the suite itself
	go build -tags robustness -o bin/robustness/ $(addprefix ./,$(wildcard services/*/cmd/*)) ./testbed/robustness ./cli/cmd/lacre

.PHONY: robustness
needs.robustness := spin gcc
robustness: robustness-programs ## inject faults for DURATION (default: 60s) using SEED (default: random)
	go test -tags robustness -count=1 -run WhileTheLeaderLies ./services/ledger/internal/ordering/bft
	bin/robustness/robustness -bin bin/robustness -duration $(DURATION) $(addprefix -seed ,$(SEED)) $(ROBUSTNESS)

.PHONY: limping
needs.limping := spin gcc
limping: robustness-programs ## check progress while a fault lasts, with ten seeds from SEED (default: random) on each engine
	bin/robustness/robustness -bin bin/robustness -limping $(addprefix -seed ,$(SEED)) $(ROBUSTNESS)

.PHONY: histories
needs.histories := openssl strace
histories: build ## run the runbooks in HISTORIES (default: 4) random orders from SEED, or in the one HISTORY
	$(GO_TEST) -count=1 -timeout 0 -parallel $(or $(JOBS),3) -v ./cli/tests/histories -run TestHistories -args \
		-bin '$(CURDIR)/bin' -cases -histories $(or $(HISTORIES),4) -seed $(or $(SEED),$$RANDOM) -history '$(HISTORY)'

# A simulated history never waits, so two on one core would each need twice the time, and could count as hung.
.PHONY: simulation
needs.simulation := openssl
simulation: ## simulate every pair of runbooks and HISTORIES (default: 100) more histories from SEED, or the one HISTORY
	$(IN_MEMORY) $(GO_TEST) -parallel $(CORES) -count=1 -timeout 0 -v ./cli/tests/histories -run TestSimulation \
		-args -cases -pairs -procedures 5 -histories $(or $(HISTORIES),100) -seed $(or $(SEED),$$RANDOM$$RANDOM) \
		-history '$(HISTORY)'

.PHONY: campaigns
needs.campaigns := spin gcc openssl strace
campaigns: ## run the long pre-release suites (tamper, join, soak, histories, simulation, robustness, limping, fuzz-campaign); takes several hours
	$(MAKE) tamper
	$(MAKE) join
	$(MAKE) soak
	$(MAKE) histories HISTORIES=50
	$(MAKE) simulation HISTORIES=2000
	$(MAKE) robustness DURATION=60m
	$(MAKE) robustness DURATION=30m ROBUSTNESS='-round-trip 300ms -loss 0.02'
	$(MAKE) robustness DURATION=20m ROBUSTNESS='-ordering bft -replicas 7 -lineup liars'
	$(MAKE) limping ROBUSTNESS='-seeds 40'
	$(MAKE) fuzz-campaign

##@ Suites: speed and size

.PHONY: bench
bench: ## run the benchmarks that match BENCH in PACKAGES (default: all)
	go test -run '^$$' -bench '$(BENCH)' -benchmem $(PACKAGES)

.PHONY: benchstat
benchstat: bin/benchstat ## compare the benchmarks that match BENCH in PACKAGES with commit OLD (default: main), COUNT (default: 6) times each
	tools/benchstat.sh bin/benchstat '$(OLD)' '$(BENCH)' '$(COUNT)' $(PACKAGES)

.PHONY: measure
needs.measure := jq gnuplot-nox
measure: build ## measure throughput, latency and cost, and write them to MEASURE (default: /tmp/lacre-measure); takes about 15 minutes
	tools/measure.sh bin/lacre '$(MEASURE)'

.PHONY: age
age: build ## time every command that reads the ledger, on a small ledger and on one 100 times larger; takes about five minutes
	bin/lacre bench age $(AGE)

.PHONY: fleet
fleet: ## measure audit, affected and FollowAll on a ledger of METERS (default: 100,000); takes about five minutes
	go test -vet=off -v -count=1 -timeout 4h -run TestReadingAFleet ./cli/tests/bench -fleet $(or $(METERS),100000)

.PHONY: join
join: ## join a replica to a ledger of MEASUREMENTS (default: a million), by replay and from a snapshot; takes several minutes
	LACRE_JOIN='$(MEASUREMENTS)' go test -v -count=1 -timeout 4h -run TestJoiningALargeLedger ./services/ledger

.PHONY: flood
flood: build ## measure the latency at 170/s beside floods of the costliest anonymous calls; takes about three minutes
	PATH='$(CURDIR)/bin':$$PATH go test -vet=off -v -count=1 -timeout 30m -run TestFlood ./testbed/bench \
		-flood $(or $(WINDOW),30s) $(TESTFLAGS)

.PHONY: soak
soak: build ## check that no process grows over SOAK measurements (default: ten million, which takes an hour and 40 GB of disk)
	PATH='$(CURDIR)/bin':$$PATH go test -vet=off -v -count=1 -timeout 0 -run TestSoak ./testbed/bench \
		-soak $(or $(SOAK),10000000) $(TESTFLAGS)
