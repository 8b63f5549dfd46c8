#!/usr/bin/env bash
# Runs every command of your-own-instrument.md unchanged, with the files that the page shows, against a private
# network, and checks the output that the page shows. It needs clang, lld and curl.
#
#   docs/tutorials/your-own-instrument.sh [path of the lacre binary, default bin/lacre]
set -euo pipefail

# typed logs each command, and gives "sign" the digest that the last draft printed.
typed() {
  echo "$1 ${2:-}" >>"$work/typed"
  if [ "$1 ${2:-}" = "statement sign" ]; then
    sed -n 's/^digest \([0-9a-f]*\): send it.*/\1/p' "$work/commands.out" | tail -n 1
  fi
}

# shellcheck source=docs/tutorials/page.bash
. "$(dirname "$0")/page.bash"

# The page's first block of C is an excerpt from the starter's module.
excerpt=$(awk '/^```c$/ {inside = 1; next} inside && /^```$/ {exit} inside' "$page")
[[ -n $excerpt && $(<dispenser.c) == *"$excerpt"* ]] || fail "the page's excerpt is not in dispenser.c"
grep -qx 'delivery.csv,1.001' reference.csv || fail "the reference value is not the one that the page states"

seven="approval draft,statement sign,module install,meter keygen,meter enrol,meter register,meter send"
typed=$(awk 'tested {print} /^module test$/ {tested = 1} /^meter send$/ {exit}' "$work/typed" | paste -s -d ,)
[ "$typed" = "$seven" ] || fail "the commands from the tested module to the first value are: $typed"
grep -q 'To sign, type the digest' "$work/commands.out" || fail "the signer was not asked for the digest"

# A terminal gets only a summary, so these checks read the whole reports.
lacre receipt verify bundle --trust .lacre/dev/trust >"$work/receipt.out" 2>&1 || fail "$(<"$work/receipt.out")"
grep -qE '^verified +re-execution' "$work/receipt.out" || fail "the volume was not recomputed"
lacre approval verify approval.dsse --module dispenser.wasm --test-report report.json --rerun \
  --recording delivery.csv --reference reference.csv >"$work/approval.out" 2>&1 || fail "$(<"$work/approval.out")"
if grep -q '^warning: \(type test\|report\)' "$work/commands.out" "$work/approval.out"; then
  fail "an approval's report was not accepted"
fi

# The site serves the module that the check page runs. `make browser` tests the page itself.
site=$(awk '/web site +http/ {print $3; exit}' "$work/dev.out")
module=$(sha256sum dispenser2.wasm | cut -d ' ' -f 1)
curl --fail --silent --show-error --noproxy '*' "${site}api/modules/$module" | cmp - dispenser2.wasm
