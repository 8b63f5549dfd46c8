# Runs the gate in parallel jobs; see docs/testing.md#tiers.
name: gate

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include: # the last job has every stage that the others lack
          - {job: test, stages: test}
          - {job: integration, stages: integration}
          - {job: race, stages: race-short race-ledger}
          - {job: static, stages: verify cross lint}
          - {job: others, stages: except test integration race-short race-ledger verify cross lint}
    name: gate (${{ matrix.job }})
    env:
      GOCACHE: /cache/build
      GOMODCACHE: /cache/modules
      GOLANGCI_LINT_CACHE: /cache/lint
    container:
      # The gate installs Debian 12's packages, whose clang reproduces the committed modules.
      image: golang:1.27-bookworm
      # Tests kill processes, so an init process must reap the orphans. Chromium and PostgreSQL need shared memory.
      options: --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the gate builds the newest release from the history
          persist-credentials: false
      - name: Let git use a clone that the runner's user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/cache@v5
        with:
          path: /cache
          key: gate-${{ matrix.job }}-${{ hashFiles('**/go.sum') }}-${{ github.sha }}
          restore-keys: |
            gate-${{ matrix.job }}-${{ hashFiles('**/go.sum') }}-
            gate-${{ matrix.job }}-
      - name: Run a part of the gate
        run: .ci/run ${{ matrix.stages }}

  # These two jobs run only when they are started by hand. They have not run yet; see docs/testing.md#other-systems.
  macos:
    if: github.event_name == 'workflow_dispatch'
    runs-on: macos-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
      - name: Run the quick tests
        run: make test

  windows:
    if: github.event_name == 'workflow_dispatch'
    runs-on: windows-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
      - name: Build lacre and the meter SDK
        run: go build ./cli/cmd/lacre ./meter/... ./examples/meter-go
      - name: Test the operations that differ on Windows
        run: go test ./internal/system/portable
