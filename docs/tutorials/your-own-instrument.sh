#!/usr/bin/env bash
# Runs every command of your-own-instrument.md unchanged, with the files that the page shows, against a private
# network. It needs clang, lld and curl.
#
#   docs/tutorials/your-own-instrument.sh [path of the lacre binary, default bin/lacre]
set -euo pipefail

bin=$(dirname "$(realpath "${1:-bin/lacre}")")
src=$(realpath "$(dirname "$0")/../..")
page=$src/docs/tutorials/your-own-instrument.md
# shellcheck source=testbed/drills/soon.bash
. "$src/testbed/drills/soon.bash"
work=$(mktemp -d)
export PATH=$bin:$PATH
cd "$work"
dev=

exec 3>&1 4>&2
finish() {
  status=$?
  exec >&3 2>&4 # a command may have failed while the output was redirected
  cat "$work/commands.out" || true
  if [ -n "$dev" ] && kill -INT "$dev" 2>/dev/null; then # only what this script started
    wait "$dev" || { echo "the network did not stop cleanly" >&2; [ "$status" -ne 0 ] || status=1; }
  fi
  if [ "$status" -eq 0 ]; then
    rm -rf "$work"
    echo "all checks passed"
  else
    echo "FAILED (exit $status); everything is kept in $work" >&2
    tail -n 20 "$work/dev.log" >&2 || true
  fi
  exit "$status"
}
trap finish EXIT

# Convert the page to a script: run its sh blocks, save its other blocks, and start the network where the reader does.
awk -F '`' '
  /^```$/ {if (language != "sh") print "END_OF_FILE"; language = ""}
  language {print; next}
  /^Save this as / {file = $2}
  /^In a second terminal/ {print "start_network"}
  /^```./ {language = $4; if (language != "sh") print "cat >" file " <<\\END_OF_FILE"}
' "$page" >commands.sh

start_network() {
  lacre dev >"$work/dev.out" 2>"$work/dev.log" &
  dev=$!
  dev_ready "$dev" "$work/dev.out"
}

mkdir empty
cd empty
# shellcheck source=/dev/null
. "$work/commands.sh" </dev/null >"$work/commands.out" 2>&1

fail() {
  echo "$1" >>"$work/commands.out" # finish prints it last
  exit 1
}

# Check the output that the page promises.
# shellcheck disable=SC2016 # the backquotes are Markdown.
tr '\n' ' ' <"$page" | grep -oE 'The output has `[^`]*`( and `[^`]*`)?' |
  awk -F '`' '{for (i = 2; i < NF; i += 2) print $i}' >"$work/promises"
while read -r promise; do
  grep -qwF "$promise" "$work/commands.out" || fail "the output lacks: $promise"
done <"$work/promises"
grep -qE '^verified +re-execution' "$work/commands.out" || fail "the volume was not recomputed"
if grep -q '^warning: \(type test\|report\)' "$work/commands.out"; then
  fail "an approval's report was not accepted"
fi

# The site serves the module that the check page runs. `make browser` tests the page itself.
site=$(awk '/web site +http/ {print $3; exit}' "$work/dev.out")
module=$(sha256sum dispenser2.wasm | cut -d ' ' -f 1)
curl --fail --silent --show-error --noproxy '*' "${site}api/modules/$module" | cmp - dispenser2.wasm
