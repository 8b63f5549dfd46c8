#!/usr/bin/env bash
# Runs every command of cluster.md unchanged, and checks the output that the page shows. ORDERING=bft selects the other
# ordering engine.
#
#   docs/tutorials/cluster.sh [path of the lacre binary, default bin/lacre]
set -euo pipefail

network_at_terminal=yes
# shellcheck source=docs/tutorials/page.bash
. "$(dirname "$0")/page.bash"

grep -qE '^pending +[1-9]' "$work/commands.out" || fail "the meter had no backlog while the quorum was lost"

# The page's proof ends before the disk is destroyed. The samples since then must be on the ledger too.
next=$(lacre meter outbox road | sed -n 's/.*next counter \([0-9]*\).*/\1/p')
{
  lacre dev start
  repeat_until '0 samples' lacre meter outbox road
  lacre network wait .lacre/dev
  lacre completeness verify road.complete --trust .lacre/dev/trust | cat # a pipe gets the full report
  lacre completeness prove road --from 1 --until $((next - 1)) --out all.complete | cat
} >>"$work/commands.out" 2>&1
[ "$(grep -c '^verified: complete' "$work/commands.out")" -eq 2 ] || fail "a proof does not have the verdict complete"
