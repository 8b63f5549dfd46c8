# Runs the gate; see docs/testing.md#tiers.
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
    timeout-minutes: 90
    container:
      # The gate installs Debian 12's packages, whose clang reproduces the committed modules.
      image: golang:1.26-bookworm
      # Tests kill processes, so an init process must reap the orphans. Chromium and PostgreSQL need shared memory.
      options: --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the gate builds the newest release from the history
          persist-credentials: false
      - name: Let git use a clone that the runner's user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Run the gate
        run: env -u GOTOOLCHAIN .ci/run # the image's setting would override the pinned Go
