# Lacre. `make` lists the everyday targets, and `make help-all` all of them. The suites are in tools/suites.mk.
# demo, build and test need only Go, make and git. Other targets list their Debian packages in needs.TARGET.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
MAKEFLAGS += --no-builtin-rules

# Every target uses the installed Go. If that is too old, go reports it and downloads no other.
export GOTOOLCHAIN := local

# All targets share these settings, so that nothing is compiled twice. Only the race detector needs cgo.
# DWARF takes an eighth of the time to compile and link, and stack traces and profiles do not need it. To keep it for a
# debugger, set GOFLAGS=-gcflags=all=-dwarf in the environment.
export CGO_ENABLED := 0
export GOFLAGS := $(strip -gcflags=all=-dwarf=false $(GOFLAGS) -trimpath)

# Tests and drills use only the networks that they create.
unexport LACRE_NETWORK LACRE_TRUST LACRE_STRICT

VERSION ?= $(shell tools/release.sh version)
IMAGE_TAG = $(subst +,-,$(VERSION))
LDFLAGS = -X github.com/lacre-metrology/lacre/platform/version.version=$(VERSION)
TESTFLAGS ?=
PACKAGES ?= ./...
EXCEPT ?=
ARCHS ?= # package architectures (amd64, arm64); empty means this machine's
# Each tier starts these packages first, so that no core is idle at the end.
SLOWEST := ./cli/tests ./cli/tests/bench ./testbed/demo ./services/ledger ./services/ledger/internal/...
SLOWEST += ./testbed/attack ./testbed/devnet

CORES := $(shell getconf _NPROCESSORS_ONLN)
# Many tests wait, so twice as many packages and tests run at once as there are cores. go vet runs in `make lint`.
AT_ONCE := $(shell echo $$((2 * $(CORES))))
COMMON_TESTFLAGS := -vet=off -p $(AT_ONCE) -parallel $(AT_ONCE)
GO_TEST := go test $(COMMON_TESTFLAGS)
RUN_TIER := go run ./internal/testing/testtier/run
TIER_FLAGS = $(COMMON_TESTFLAGS) -timeout 30m $(TESTFLAGS)
# Most quick tests have small heaps, which the default setting collects almost continuously.
QUICK_FLAGS = -exec 'env GOGC=400' $(TIER_FLAGS)

# Unless TMPDIR is set, tests keep their files in /dev/shm, if it has 8 GiB free and allows programs. Flushing a disk
# takes much of their time otherwise.
IN_MEMORY := $(if $(TMPDIR),,$(shell findmnt -nbo AVAIL,OPTIONS /dev/shm 2>/dev/null | \
	awk '$$1 >= 2 ^ 33 && $$2 !~ /noexec/ {print "TMPDIR=/dev/shm"; exit}'))

# NAME_MISSING precedes a command that runs tests. It finds the optional programs that are missing, and names them when
# the shell exits, even after a failure.
PROBE := internal/testing/testneed/packages.sh
NAME_MISSING := export LACRE_MISSING="$$($(PROBE) missing $$($(PROBE) list test))"; \
	name_missing() { \
		if [ -n "$$LACRE_MISSING" ]; then \
			printf '\nTests are skipped if their program is missing or too old. To run them, on Debian:\n'; \
			echo "  apt-get install $$LACRE_MISSING"; \
		fi; \
	}; trap name_missing EXIT;

COMMANDS := $(wildcard services/*/cmd/*) $(wildcard cli/cmd/lacre)
BASELINE := proto/baseline.binpb
PLUGINS := bin/protoc-gen-go bin/protoc-gen-go-grpc
TOOL_SOURCES := $(wildcard $(patsubst %,tools/%/*.go,api cross imports docs fuzz kinds reach))

##@ Build and run

EVERYDAY := build demo test-short test test-integration race verify lint generate page docs env help-all

.PHONY: help
help: ## list the everyday targets
	@for target in $(EVERYDAY); do \
		awk -F ':.*## ' -v target=$$target '$$1 == target {printf "  %-18s %s\n", $$1, $$2}' Makefile; \
	done

.PHONY: help-all
help-all: ## list every target and suite, with the Debian packages that it needs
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

.PHONY: images
needs.images := docker.io
images: build ## build a FROM scratch container image for each program
	deploy/container/images.sh bin '$(IMAGE_TAG)'

.PHONY: packages
packages: bin/nfpm ## build .deb, .rpm and .tar.gz packages into dist/, for this machine or for ARCHS="amd64 arm64"
	deploy/packages/build.sh bin/nfpm '$(VERSION)' $(ARCHS)

.PHONY: docs
needs.docs := python3-sphinx python3-myst-parser python3-sphinx-rtd-theme
docs: build bin/docs ## build the manual as a searchable site in bin/site/, and check its links
	tools/site/build.sh bin/lacre bin/site
	bin/docs -site bin/site
	@echo "Open bin/site/index.html in a browser."

##@ Test

.PHONY: test
test: ## run the quick tier: the package tests, samples of the long searches, and one pass through the programs
	@echo "Running the quick tests. This takes a few minutes, and longer the first time."
	@$(NAME_MISSING) $(IN_MEMORY) $(RUN_TIER) quick '$(SLOWEST) ./...' $(QUICK_FLAGS)

.PHONY: test-short
test-short: ## run the quick tier of PACKAGES (default: all), except tests that start processes or compute for seconds
	@$(IN_MEMORY) $(RUN_TIER) quick '$(PACKAGES)' -short $(QUICK_FLAGS)

# The simulated histories run alone, one on each core. Beside other packages they get too little of a core, and can
# count as hung.
SIMULATED := ./cli/tests/histories
all_but = $$(go list ./... | grep -vxF "$$(go list $(1))")
# An idle network uses a share of a core, so the integration tier costs more the longer its tests wait for a core.
INTEGRATED_AT_ONCE := $(shell echo $$(($(CORES) + 1)))
.PHONY: test-integration
test-integration: ## run the integration tier, which starts networks and programs, without the packages in EXCEPT
	@$(NAME_MISSING) $(IN_MEMORY) $(RUN_TIER) integration "$(SLOWEST) $(call all_but,$(SIMULATED) $(EXCEPT))" \
		$(TIER_FLAGS) -p $(INTEGRATED_AT_ONCE) && \
	printf '\nRunning the simulated histories.\n' && \
	$(IN_MEMORY) $(RUN_TIER) integration $(SIMULATED) $(TIER_FLAGS) -parallel $(CORES)

# The BFT engine needs the real clock, so these tests mostly wait, and more of them can run at once.
.PHONY: test-bft
test-bft: ## run the tests of services/ledger with the BFT engine
	$(IN_MEMORY) $(GO_TEST) -parallel $$((2 * $(AT_ONCE))) -timeout 30m $(TESTFLAGS) ./services/ledger -bft

.PHONY: test-long
test-long: ## run every Go test, with the whole searches and the measurements at scale
	@$(NAME_MISSING) \
	$(IN_MEMORY) $(RUN_TIER) long "$(SLOWEST) $(call all_but,$(SIMULATED))" $(TIER_FLAGS) -timeout 60m && \
	$(IN_MEMORY) $(RUN_TIER) long $(SIMULATED) $(TIER_FLAGS) -parallel $(CORES)

.PHONY: race
needs.race := gcc libc6-dev
race: ## run the tests of PACKAGES (default: all) with the race detector
	@$(NAME_MISSING) CGO_ENABLED=1 $(IN_MEMORY) go test -vet=off -race -timeout 45m $(TESTFLAGS) $(PACKAGES)

# Tests on the real clock time out if the race detector's slow code also has to wait for a core.
.PHONY: race-short
needs.race-short := gcc libc6-dev
race-short: ## run the tests of `test-short` with the race detector
	@CGO_ENABLED=1 $(IN_MEMORY) $(RUN_TIER) quick '$(PACKAGES)' -race -short $(QUICK_FLAGS) \
		-p $(CORES) -parallel $(CORES)

.PHONY: warm-cache
warm-cache: # compiles what `test`, `verify`, `lint` and `race-short` of PACKAGES need, but writes only Go's cache
	go list -export -deps -test ./... >/dev/null
	for module in tools/buf tools/lint; do GOWORK=off go list -C $$module -export -deps tool >/dev/null; done
	CGO_ENABLED=1 go list -race -export -deps -test $(PACKAGES) >/dev/null

.PHONY: lint
lint: bin/golangci-lint ## lint all Go modules, including the tools
	bin/golangci-lint run ./...
	cd tools && GOWORK=off ../bin/golangci-lint run ./...
	cd interop && GOWORK=off ../bin/golangci-lint run ./...
	cd interop/browser && GOWORK=off ../../bin/golangci-lint run ./...
	cd examples/verify-go && ../../bin/golangci-lint run ./...

.PHONY: lint-scripts
needs.lint-scripts := shellcheck flake8 mypy python3-sphinx
lint-scripts: ## lint the shell and Python files, except the older ones in tools/unlinted.txt
	tools/lint-scripts.sh
	/usr/bin/python3 -m mypy --strict --disable-error-code import --cache-dir /dev/null tools/site # docutils has no types

.PHONY: vuln
vuln: bin/govulncheck ## check for known vulnerabilities, or report that the check could not run (needs network access)
	tools/vuln.sh

##@ Maintain

.PHONY: env
env: ## print the settings that let go commands share this build's cache: eval "$(make env)"
	@echo "export GOTOOLCHAIN=$(GOTOOLCHAIN) CGO_ENABLED=$(CGO_ENABLED) GOFLAGS='$(GOFLAGS)'"

.PHONY: temporary-folder
temporary-folder: # creates a folder where the tests keep their files, and prints its path
	@$(IN_MEMORY) mktemp -d

.PHONY: generate
generate: bin/buf $(PLUGINS) ## regenerate gen/ from proto/
	rm -rf gen
	bin/buf generate

.PHONY: page
page: ## rebuild the committed WebAssembly verifier for browsers
	go run ./services/public/page/makepage

.PHONY: diagrams
needs.diagrams := graphviz
diagrams: ## redraw the committed SVG files in docs/diagrams from their Graphviz sources
	for source in docs/diagrams/*.dot; do \
		{ dot -Tsvg $$source && echo "<!-- source: $$(sha256sum $$source) -->"; } >$${source%.dot}.svg; \
	done

.PHONY: tidy
tidy: ## run go mod tidy on the main module and examples/verify-go
	GOWORK=off go mod tidy
	cd examples/verify-go && GOWORK=off go mod tidy

.PHONY: verify
verify: verify-imports verify-generated verify-proto verify-api verify-pure verify-module-digest verify-page
verify: verify-docs verify-reach verify-kinds verify-deploy
verify: ## check imports, generated code, compatibility and docs; modifies no source files

.PHONY: verify-imports
verify-imports: bin/imports ## check import directions, that core is pure, that nothing is deprecated, and that every go.mod is tidy
	bin/imports
	GOWORK=off go mod tidy -diff
	cd examples/verify-go && GOWORK=off go mod tidy -diff
	cd tools && GOWORK=off go test -vet=off ./...
	cd interop && GOWORK=off go mod tidy -diff
	cd interop/browser && GOWORK=off go mod tidy -diff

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
verify-api: bin/api ## check the Go names that the last release's manual shows, and that new public packages are shown
	bin/api

.PHONY: baseline
baseline: bin/buf bin/api ## record the protos, and the Go names that the manual shows, as the baselines (part of a release)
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

.PHONY: verify-kinds
verify-kinds: bin/kinds ## check that each consumer of statements handles or explicitly ignores every kind
	bin/kinds

.PHONY: verify-deploy
verify-deploy: ## check the example configurations, and the metrics and runbooks that alerts and the dashboard refer to
	go test -vet=off -count=1 -run "TestDeployExamples|TestAlerts|TestDashboard" ./operate/serviceconfig

##@ Tools (pinned in tools/, outside the workspace)

.PHONY: tools
tools: bin/api bin/buf bin/golangci-lint bin/imports bin/docs bin/fuzz bin/kinds bin/reach $(PLUGINS) ## build the tools for `verify`, `lint` and `fuzz` into bin/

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

bin/api bin/cross bin/imports bin/docs bin/fuzz bin/kinds bin/reach &: tools/go.mod tools/go.sum $(TOOL_SOURCES)
	cd tools && GOWORK=off go build -o '$(CURDIR)/bin/' ./api ./cross ./imports ./docs ./fuzz ./kinds ./reach

bin/mutants: tools/go.mod tools/go.sum $(wildcard tools/mutants/*)
	cd tools && GOWORK=off go build -o '$(CURDIR)/$@' ./mutants
	@touch $@

include tools/suites.mk

# Before anything is built, stop if a target on the command line lacks a package. This must follow every needs.TARGET.
NEEDED := $(sort $(foreach goal,$(MAKECMDGOALS),$(needs.$(goal))))
ifneq ($(findstring -run,$(TESTFLAGS)),) # only one browser test uses Firefox, and that test names it
NEEDED := $(filter-out firefox-esr,$(NEEDED))
endif
MISSING := $(if $(NEEDED),$(shell $(PROBE) missing $(NEEDED)))
ifneq ($(MISSING),)
$(error `make $(MAKECMDGOALS)` needs programs that are missing or too old. On Debian, run `apt-get install $(MISSING)`)
endif
