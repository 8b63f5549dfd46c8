#!/usr/bin/env bash
# Runs every command of your-own-instrument.md unchanged, with the files that the page shows, against a private
# network. It needs clang, lld and curl.
#
#   docs/tutorials/your-own-instrument.sh [path of the lacre binary, default bin/lacre]
set -euo pipefail

# lacre stands for the reader. It logs each command, and gives "sign" the digest that the last draft printed.
lacre() {
  local digest
  if [ "$1" = dev ]; then
    exec lacre "$@" # page.bash starts it in the background, and needs its process id
  fi
  echo "$1 ${2:-}" >>"$work/typed"
  if [ "$1 ${2:-}" = "statement sign" ]; then
    digest=$(sed -n 's/^digest \([0-9a-f]*\): send it.*/\1/p' "$work/commands.out" | tail -n 1)
    command lacre "$@" <<<"$digest"
  else
    command lacre "$@"
  fi
}

# shellcheck source=docs/tutorials/page.bash
. "$(dirname "$0")/page.bash"

seven="approval draft,statement sign,module install,meter keygen,meter enrol,meter register,meter send"
typed=$(awk 'tested {print} /^module test$/ {tested = 1} /^meter send$/ {exit}' "$work/typed" | paste -s -d ,)
[ "$typed" = "$seven" ] || fail "the commands from the tested module to the first value are: $typed"
grep -q 'To sign, type the digest' "$work/commands.out" || fail "the signer was not asked for the digest"

grep -qE '^verified +re-execution' "$work/commands.out" || fail "the volume was not recomputed"
if grep -q '^warning: \(type test\|report\)' "$work/commands.out"; then
  fail "an approval's report was not accepted"
fi

# The site serves the module that the check page runs. `make browser` tests the page itself.
site=$(awk '/web site +http/ {print $3; exit}' "$work/dev.out")
module=$(sha256sum dispenser2.wasm | cut -d ' ' -f 1)
curl --fail --silent --show-error --noproxy '*' "${site}api/modules/$module" | cmp - dispenser2.wasm
