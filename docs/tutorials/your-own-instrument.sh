#!/usr/bin/env bash
# Runs every command of your-own-instrument.md unchanged, with the files that the page shows, against a private
# network. It needs clang, lld and curl.
#
#   docs/tutorials/your-own-instrument.sh [path of the lacre binary, default bin/lacre]
set -euo pipefail

# shellcheck source=docs/tutorials/page.bash
. "$(dirname "$0")/page.bash"

grep -qE '^verified +re-execution' "$work/commands.out" || fail "the volume was not recomputed"
if grep -q '^warning: \(type test\|report\)' "$work/commands.out"; then
  fail "an approval's report was not accepted"
fi

# The site serves the module that the check page runs. `make browser` tests the page itself.
site=$(awk '/web site +http/ {print $3; exit}' "$work/dev.out")
module=$(sha256sum dispenser2.wasm | cut -d ' ' -f 1)
curl --fail --silent --show-error --noproxy '*' "${site}api/modules/$module" | cmp - dispenser2.wasm
