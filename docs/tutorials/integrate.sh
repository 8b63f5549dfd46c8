#!/usr/bin/env bash
# Builds the programs of integrate.md outside the checkout, and runs every command of that page unchanged.
#
#   docs/tutorials/integrate.sh [path of the lacre binary, default bin/lacre]
set -euo pipefail

# shellcheck source=docs/tutorials/page.bash
. "$(dirname "$0")/page.bash"

[ "$(cut -d ' ' -f 2 journal | xargs)" = "1 2 3" ] || fail "the journal does not have each counter once"
if go version -m bin/setup bin/follow | grep -E 'hashicorp/raft|minio|bbolt'; then
  fail "a program links a node's dependencies"
fi
