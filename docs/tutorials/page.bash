# shellcheck shell=bash
# Source this file from NAME.sh to run the page NAME.md against a private network, and to check the output that the
# page shows (see output.bash). The network keeps running until the script exits. $1 is the lacre binary.
set -euo pipefail

bin=$(dirname "$(realpath "${1:-bin/lacre}")")
src=$(realpath "$(dirname "$0")/../..")
page=$src/docs/tutorials/$(basename "$0" .sh).md
# shellcheck source=testbed/drills/soon.bash
. "$src/testbed/drills/soon.bash"
# shellcheck source=docs/tutorials/output.bash
. "$src/docs/tutorials/output.bash"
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

# Convert the page to a script: run its sh blocks, compare its text blocks with their output, save its other blocks, and
# start the network where the reader does. A block after "until the output has `TEXT`:" is repeated.
awk -F '`' '
  /^```$/ {if (language && language != "sh") print "END_OF_FILE"; language = wanted = ""}
  language == "sh" && sub(/^lacre dev --/, "--") {print "start_network " $0; next}
  language == "sh" && wanted {print "repeat_until \"" wanted "\" " $0; next}
  language {print; next}
  /^Save this as / {file = $2}
  /until the output has `[^`]*`:$/ {wanted = $(NF - 1)}
  /^In a second terminal/ {print "start_network"}
  /^```sh$/ {language = "sh"; print "begin_step"; next}
  /^```text$/ {language = "text"; print "shows \"$(step_output)\" <<\\END_OF_FILE"; next}
  /^```./ {language = $4; print "cat >" file " <<\\END_OF_FILE"}
' "$page" >commands.sh

begin_step() { step_begins=$(($(wc -c <"$work/commands.out") + 1)); }
step_output() { tail -c "+$step_begins" "$work/commands.out"; }

# lacre stands for the reader, who is at a terminal unless the command redirects its output. If the script has defined
# the function typed, its output for the same arguments is what the reader types.
lacre() {
  if [ ! /dev/stdout -ef "$work/commands.out" ]; then
    command lacre "$@"
  elif declare -F typed >/dev/null; then
    typed "$@" | at_terminal lacre "$@"
  else
    at_terminal lacre "$@"
  fi
}

start_network() { # start_network [FLAG...]
  "$bin/lacre" dev "$@" ${ORDERING:+--ordering "$ORDERING"} >"$work/dev.out" 2>"$work/dev.log" &
  dev=$!
  dev_ready "$dev" "$work/dev.out"
  cat "$work/dev.out"
  cp "$work/dev.out" . # for a page that keeps it
}

repeat_until() { # repeat_until TEXT COMMAND...: ignores the command's exit code, and prints its last output
  soon --while "$dev" prints "$@"
  cat "$work/said"
}
prints() { # prints TEXT COMMAND...
  local printed
  printed=$(at_terminal "${@:2}" </dev/null) || true
  echo "$printed"
  grep -qwF "$1" <<<"$printed"
}

mkdir empty
cd empty
# shellcheck source=/dev/null
. "$work/commands.sh" </dev/null >>"$work/commands.out" 2>&1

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
