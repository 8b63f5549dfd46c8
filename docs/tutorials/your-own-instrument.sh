#!/usr/bin/env bash
# Runs every command of your-own-instrument.md unchanged, with the files that the page shows, against a private
# network. It needs clang-19 and lld-19.
#
#   docs/tutorials/your-own-instrument.sh [path of the lacre binary, default bin/lacre]
set -euo pipefail

bin=$(dirname "$(realpath "${1:-bin/lacre}")")
src=$(realpath "$(dirname "$0")/../..")
page=$src/docs/tutorials/your-own-instrument.md
. "$(dirname "$0")/../../testbed/drills/soon.bash"
work=$(mktemp -d)
export src PATH=$bin:$PATH
cd "$work"
dev=

finish() {
  status=$?
  if [ -n "$dev" ] && kill -INT "$dev" 2>/dev/null; then # only what this script started
    wait "$dev" || { echo "the network did not stop cleanly" >&2; [ "$status" -ne 0 ] || status=1; }
  fi
  if [ "$status" -eq 0 ]; then
    rm -rf "$work"
    echo "all checks passed"
  else
    echo "FAILED (exit $status); everything is kept in $work" >&2
    tail -n 20 dev.log >&2 || true
  fi
  exit "$status"
}
trap finish EXIT

block() { # block LANGUAGE: prints the page's code blocks in that language
  awk -v begin="\`\`\`$1" '$0 == begin {on = 1; next} /^```$/ {on = 0} on' "$page"
}
block c >scale.c
block json >scale.json
block sh >commands.sh

lacre dev >dev.out 2>dev.log &
dev=$!
dev_ready "$dev" dev.out
bash -euo pipefail -c 'trap "echo \"FAILED: \$BASH_COMMAND\" >&2" ERR; . ./commands.sh' 2>&1 | tee commands.out

# Check the output that the page promises, and the module used by the commands' tests.
answer=$(sed -n 's/^The answer is `\(.*\)`.*/\1/p' "$page")
grep -qF "$answer" commands.out || { echo "no answer says: $answer" >&2; exit 1; }
cmp scale.wasm "$src/cli/tests/scale/scale.wasm"
