#!/usr/bin/env bash
# Runs every command of first-measurement.md unchanged against a private network, and checks the output that the page
# shows. It stops at the first failing command. It also fails if a forged receipt is accepted.
#
#   docs/tutorials/first-measurement.sh [path of the lacre binary, default bin/lacre]
set -euo pipefail

network_at_terminal=yes
# shellcheck source=docs/tutorials/page.bash
. "$(dirname "$0")/page.bash"

[ "$(grep -c 'Not checked:' "$work/commands.out")" -eq 2 ] ||
  fail "only the receipt and its forgery may leave checks out, and not the bundle"
