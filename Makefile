# Lacre. `make` or `make help` lists the targets.
# demo, build and test need only Go, make and git; what needs more says so.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
MAKEFLAGS += --no-builtin-rules

# The Go that builds and tests all; `go` fetches it once, and says so. Where it cannot, the one that is installed does.
ifndef GOTOOLCHAIN
export GOTOOLCHAIN := $(shell GOTOOLCHAIN=go1.27.4 go version >/dev/null && echo go1.27.4 || echo local)
endif

# One setting for all, so that nothing is compiled twice. Only the race detector needs cgo.
export CGO_ENABLED := 0
export GOFLAGS := $(strip $(GOFLAGS) -trimpath)

VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo devel)
LDFLAGS := -X github.com/lacre-metrology/lacre/platform/version.version=$(VERSION)
FUZZTIME ?= 10s
TESTFLAGS ?=
DIFFER ?= --count 200 # `make interop-py DIFFER=--all` flips every bit
BENCH ?= .
COUNT ?= 6
OLD ?= main
PACKAGES ?= ./...
MEASURE ?= /tmp/lacre-measure
ARCHS ?= # of packages: amd64, arm64; none means this machine's
SLOWEST := ./services/ledger ./services/ledger/internal/... ./cli/tests # begun first, so that no core is idle at the end; make lint vets
ONLY ?=
SHOTS ?= # a folder for the pictures that `make browser` takes
PREVIOUS ?= fe70dd0
RELEASED ?= fd5ee854
AGE ?= # flags for `lacre bench age`
DURATION ?= 60s
MEASUREMENTS ?= 1000000
SEED ?=
ROBUSTNESS ?= # more flags for the robustness suite, such as -v or -dir

COMMANDS := $(wildcard services/*/cmd/*) $(wildcard cli/cmd/lacre)
BASELINE := proto/baseline.binpb
PLUGINS := bin/protoc-gen-go bin/protoc-gen-go-grpc
TOOL_SOURCES := $(wildcard tools/imports/*.go tools/docs/*.go tools/fuzz/*.go)

##@ Using it

.PHONY: help
help: ## list the targets
	@awk 'BEGIN {FS = ":.*## "} /^##@/ {printf "\n%s\n", substr($$0, 5)} /^[a-z][a-z-]*:.*## / {printf "  %-18s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build every binary into bin/, static
	$(if $(COMMANDS),,$(error no command found under services/*/cmd or cli/cmd))go build -ldflags '$(LDFLAGS)' -o bin/ $(addprefix ./,$(COMMANDS))

.PHONY: demo
demo: ## run the whole path once: four organisations, ten meters, 1,000 vehicles
	go build -ldflags '$(LDFLAGS)' -o bin/ ./cli/cmd/lacre
	bin/lacre demo

.PHONY: tutorial
tutorial: build ## run the tutorials as they are written
	docs/tutorials/first-measurement.sh bin/lacre
	docs/tutorials/pasted.sh bin/lacre $(wildcard bin/buf)
	docs/tutorials/founding.sh bin
	docs/tutorials/notified-body.sh bin/lacre
	docs/tutorials/your-own-instrument.sh bin/lacre

.PHONY: examples
examples: build ## meters in Go, Python and C measure by the commands of their page (needs gcc, libssl-dev, python3-grpcio and protoc)
	examples/check.sh bin

.PHONY: images
images: build ## build an image of each program, FROM scratch (needs a container engine)
	deploy/container/images.sh bin '$(VERSION)'

.PHONY: packages
packages: bin/nfpm ## build .deb, .rpm and .tar.gz of all programs into dist/, for this machine or ARCHS="amd64 arm64"
	deploy/packages/build.sh bin/nfpm '$(VERSION)' $(ARCHS)

##@ Testing it

.PHONY: test
test: ## run all tests
	go test -vet=off -timeout 30m $(TESTFLAGS) $(SLOWEST) ./...
	go test -vet=off -timeout 30m $(TESTFLAGS) ./services/ledger -bft

.PHONY: race
race: ## run the tests of PACKAGES (all) with the race detector (needs gcc)
	CGO_ENABLED=1 go test -race -vet=off -timeout 45m $(TESTFLAGS) $(PACKAGES)

.PHONY: compose
compose: images ## four organisations as nine containers: a partition, a lost replica (needs an engine and docker-compose)
	deploy/container/check.sh bin '$(VERSION)'

.PHONY: units
units: build ## run every systemd unit under a real systemd in namespaces of its own (needs root and systemd)
	deploy/systemd/check.sh bin

.PHONY: packages-check
packages-check: packages bin/debian.tar ## install, upgrade and remove the .deb on a fresh Debian with a network (needs root, mmdebstrap)
	deploy/packages/check.sh dist bin/debian.tar

bin/debian.tar: # some 150 MB, made once; remove it for a newer one
	mkdir -p bin && mmdebstrap --quiet --variant=minbase --include=systemd,dbus trixie $@

.PHONY: disk
disk: build ## fill a replica's disk and turn its file system read-only; it says so, waits and goes on (needs root and loop devices)
	deploy/disk.sh bin

.PHONY: machines
machines: packages ## four empty machines become a network and lose one, by the commands of docs/operate/deploy.md (needs root and systemd)
	deploy/machines.sh dist

.PHONY: rolling
rolling: build ## upgrade from the commit PREVIOUS, restart and expire certificates under load; no submission fails
	deploy/previous.sh '$(PREVIOUS)' bin/previous
	deploy/rolling.sh bin $$([ -x bin/previous/lacre ] && echo bin/previous)

.PHONY: upgrade
upgrade: build ## the commit RELEASED makes the same blocks, and its network is raised to the newest record version under load
	tools/same-blocks.sh '$(RELEASED)'
	deploy/previous.sh '$(RELEASED)' bin/released
	deploy/upgrade.sh bin bin/released

.PHONY: changes
changes: build ## change a running network in every way by the commands of docs/operate/changes, and lose or copy each of its keys once
	deploy/changes.sh bin
	deploy/keys.sh bin

.PHONY: monitoring
monitoring: ## promtool accepts the alert rules, their tests hold, and it parses every query of the dashboard (needs promtool)
	for rules in alerts monitor; do promtool check rules deploy/monitoring/$$rules.yaml; done
	promtool test rules deploy/monitoring/alerts_test.yaml deploy/monitoring/monitor_test.yaml
	for config in machine central; do promtool check config --syntax-only deploy/monitoring/$$config.yaml; done
	rules=$$(mktemp) && trap 'rm -f "$$rules"' EXIT && \
	go test -count=1 -run TestDashboard ./operate/serviceconfig -rules "$$rules" && promtool check rules "$$rules"

.PHONY: curl
curl: build bin/buf ## make every call of docs/reference/api.md with buf curl and reflection alone
	tools/curl.sh bin/lacre bin/buf

.PHONY: interop-py
interop-py: ## the verifier and the meter in Python: all vectors, and they agree with the Go ones (needs python3-cryptography)
	examples/verify-py/interop.sh $(DIFFER)

.PHONY: browser
browser: build ## look at the web site in a real browser, as its visitors do (needs chromium)
	cd interop/browser && GOWORK=off go test -count=1 -timeout 40m ./... $(addprefix -shots ,$(abspath $(SHOTS)))

.PHONY: hsm
hsm: build ## keys in a token sign an approval through PKCS#11 (needs softhsm2 and opensc)
	examples/signer/pkcs11-test.sh bin/lacre

.PHONY: interop
interop: build ## let other projects' libraries read checkpoints, cosignatures, proofs, tiles and approvals
	cd interop && GOWORK=off go test -count=1 -timeout 30m ./...

.PHONY: outside
outside: ## install this commit and import its SDK from outside the checkout, from a plain git URL
	tools/outside.sh

.PHONY: fuzz
fuzz: bin/fuzz ## run every fuzz target for FUZZTIME (10s)
	bin/fuzz -time $(FUZZTIME)

.PHONY: fuzz-campaign
fuzz-campaign: bin/fuzz ## run every fuzz target for 10 minutes, or those that match ONLY; print a table
	bin/fuzz -time $(if $(filter command line,$(origin FUZZTIME)),$(FUZZTIME),10m) -only '$(ONLY)'

.PHONY: fuzz-corpus
fuzz-corpus: bin/fuzz ## put a few small inputs that campaigns found into each testdata/fuzz
	bin/fuzz -keep 12 -only '$(ONLY)'

.PHONY: tamper
tamper: ## flip every bit of receipts, bundles, a small ledger and its Raft log; make test flips a sample
	LACRE_TAMPER=all go test -v -timeout 60m -run 'TestB2_(Every|NoUse)' ./core/receipt
	LACRE_TAMPER=all go test -v -timeout 60m -run 'FlippedBit|ABitThatFlips' ./services/ledger/internal/ordering/raft ./services/ledger/internal/storage

.PHONY: join
join: ## let a replica join a ledger of MEASUREMENTS (a million), stopping it on the way; some minutes
	LACRE_JOIN='$(MEASUREMENTS)' go test -v -count=1 -timeout 60m -run TestJoiningALargeLedger ./services/ledger

.PHONY: robustness
robustness: ## kill, pause and cut off separate processes for DURATION (60s) as SEED (a random one) says, and check what is left
	go build -tags robustness -o bin/robustness/ $(addprefix ./,$(wildcard services/*/cmd/*)) ./testbed/robustness ./cli/cmd/lacre
	go test -tags robustness -count=1 -run WhileTheLeaderLies ./services/ledger/internal/ordering/bft
	bin/robustness/robustness -bin bin/robustness -duration $(DURATION) $(addprefix -seed ,$(SEED)) $(ROBUSTNESS)

.PHONY: campaigns
campaigns: ## what a release runs beside CI, some hours: every bit, a million measurements, long fuzzing and faults
	$(MAKE) tamper
	$(MAKE) join
	$(MAKE) robustness DURATION=60m
	$(MAKE) fuzz-campaign

.PHONY: bench
bench: ## run the benchmarks that match BENCH (.) of PACKAGES (all)
	go test -run '^$$' -bench '$(BENCH)' -benchmem $(PACKAGES)

.PHONY: benchstat
benchstat: bin/benchstat ## compare the benchmarks that match BENCH of PACKAGES with those of the commit OLD (main), COUNT (6) times each
	tools/benchstat.sh bin/benchstat '$(OLD)' '$(BENCH)' '$(COUNT)' $(PACKAGES)

.PHONY: measure
measure: build ## measure rate, latency and cost on this machine into MEASURE (/tmp/lacre-measure), about 20 minutes
	tools/measure.sh bin/lacre '$(MEASURE)'

.PHONY: age
age: build ## time every reading command on a young ledger and on one 100 times its size, about five minutes
	bin/lacre bench age $(AGE)

.PHONY: lint
lint: bin/golangci-lint ## lint everything, the tools too
	bin/golangci-lint run ./...
	cd tools && GOWORK=off ../bin/golangci-lint run ./...
	cd interop && GOWORK=off ../bin/golangci-lint run ./...
	cd interop/browser && GOWORK=off ../../bin/golangci-lint run ./...
	cd examples/verify-go && ../../bin/golangci-lint run ./...

.PHONY: vuln
vuln: bin/govulncheck ## look for known vulnerabilities (needs the network); says when it could not
	tools/vuln.sh

##@ Keeping it in order

.PHONY: generate
generate: bin/buf $(PLUGINS) ## write gen/ from proto/
	rm -rf gen
	bin/buf generate

.PHONY: page
page: ## build the program that verifies measurements in browsers, which is committed
	go run ./services/public/page/makepage

.PHONY: tidy
tidy: ## write what each go.mod requires
	GOWORK=off go mod tidy
	cd examples/verify-go && GOWORK=off go mod tidy

.PHONY: verify
verify: verify-imports verify-generated verify-proto verify-pure verify-module-digest verify-page verify-docs verify-deploy ## check all that must hold, changing nothing

.PHONY: verify-imports
verify-imports: bin/imports ## imports point one way, core stays pure, every go.mod is tidy
	bin/imports
	GOWORK=off go mod tidy -diff
	cd examples/verify-go && GOWORK=off go mod tidy -diff
	cd tools && GOWORK=off go vet ./... && GOWORK=off go test ./...
	cd interop && GOWORK=off go vet ./... && GOWORK=off go mod tidy -diff
	cd interop/browser && GOWORK=off go vet ./... && GOWORK=off go mod tidy -diff

.PHONY: verify-generated
verify-generated: bin/buf $(PLUGINS) ## gen/ is what proto/ gives
	@fresh=$$(mktemp -d) && trap 'rm -rf "$$fresh"' EXIT && bin/buf generate --output "$$fresh" && \
	diff -r "$$fresh/gen" gen && echo "gen/ matches proto/" || { echo "gen/ differs from proto/: run make generate" >&2; exit 1; }

.PHONY: verify-proto
verify-proto: bin/buf ## protos pass Buf's lint and break nothing since the baseline
	bin/buf lint
	bin/buf format --diff --exit-code
	bin/buf breaking --against $(BASELINE)

.PHONY: baseline
baseline: bin/buf ## accept the protos as they are as the new baseline (a release does this)
	bin/buf build --output $(BASELINE)

.PHONY: verify-pure
verify-pure: ## core builds for the browser
	GOOS=js GOARCH=wasm go build ./core/...

.PHONY: verify-module-digest
verify-module-digest: ## algorithm modules rebuilt from C are the committed ones, byte for byte (where clang-19 is)
	tools/module-digest.sh

.PHONY: verify-page
verify-page: ## the program that verifies in browsers is built from this source; the pages' scripts are typed (where tsc is)
	go run ./services/public/page/makepage -check
	if command -v tsc >/dev/null; then tsc -p services/public/pages; \
	else echo "tsc is missing: the scripts' types are not checked"; [ -z "$${REQUIRE_TSC:-}" ]; fi

.PHONY: verify-docs
verify-docs: bin/docs ## links, decisions, make targets and tests named in the documentation exist
	bin/docs

.PHONY: verify-deploy
verify-deploy: ## example configurations are what the services write and accept; alerts and dashboard name metrics and runbooks
	go test -count=1 -run "TestDeployExamples|TestAlerts|TestDashboard" ./operate/serviceconfig

##@ Tools (pinned in tools/, outside the workspace)

.PHONY: tools
tools: bin/buf bin/golangci-lint bin/imports bin/docs bin/fuzz $(PLUGINS) ## build what `verify`, `lint` and `fuzz` need into bin/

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

bin/imports bin/docs bin/fuzz &: tools/go.mod tools/go.sum $(TOOL_SOURCES)
	cd tools && GOWORK=off go build -o '$(CURDIR)/bin/' ./imports ./docs ./fuzz
