# shellcheck shell=bash
# Source this file from NAME.sh to run the page NAME.md against a private network, and to check the output that the
# page shows (see output.bash). The network keeps running until the script exits. $1 is the lacre binary.
#
# A script may first set these variables:
#   tutorial              the page's NAME, if it differs from the script's
#   folder                the name of the empty directory in which the commands run
#   network_at_terminal   if not empty, dev.out has the summary that "lacre dev" prints at a terminal, not its report
set -euo pipefail

bin=$(dirname "$(realpath "${1:-bin/lacre}")")
src=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
page=$src/docs/tutorials/${tutorial:-$(basename "$0" .sh)}.md
# shellcheck source=testbed/drills/soon.bash
. "$src/testbed/drills/soon.bash"
# shellcheck source=docs/tutorials/output.bash
. "$src/docs/tutorials/output.bash"
work=$(mktemp -d)
export PATH=$bin:$PATH
cd "$work"
dev=       # the process id of "lacre dev"
dev_job=   # the child of this script that ends with it
step_line= # the line of the page at which the running block begins

# The commands' output collects in commands.out. show_output prints the part that it has not printed yet.
: >"$work/commands.out"
exec 5<"$work/commands.out"
show_output() { cat <&5; }

exec 3>&1 4>&2
finish() {
  status=$?
  exec >&3 2>&4 # a command may have failed while the output was redirected
  show_output || true
  stop_network || [ "$status" -ne 0 ] || status=1
  if [ "$status" -eq 0 ]; then
    rm -rf "$work"
    echo "all checks passed"
  else
    [ -z "$step_line" ] || echo "$page:$step_line: this block failed" >&2
    echo "FAILED (exit $status); everything is kept in $work" >&2
    tail -n 20 "$work/dev.log" >&2 || true
  fi
  exit "$status"
}
trap finish EXIT

fail() {
  echo "$1" >>"$work/commands.out" # finish prints it last
  exit 1
}

# script_of PAGE: prints a script that runs the page's sh blocks, compares its text blocks with their output, and saves
# each block that follows "Save this as `FILE`". The script starts and stops the network where the reader does. It
# repeats a block after "until the output has `TEXT`:".
script_of() {
  awk -F '`' '
    /^```$/ {if (language && language != "sh") print "END_OF_FILE"; language = wanted = ""}
    language == "sh" && sub(/^lacre dev --/, "--") {print "start_network " $0; next}
    language == "sh" && wanted {print "repeat_until \"" wanted "\" " $0; next}
    language {print; next}
    /^Save this as / {file = $2}
    /until the output has `[^`]*`:$/ {wanted = $(NF - 1)}
    /^In a second terminal/ {print "[ -n \"$dev\" ] || start_network"}
    /^Press Ctrl-C in the first terminal/ {print "stop_network"}
    /^```sh$/ {language = "sh"; print "begin_step " NR; next}
    /^```text$/ {language = "text"; print "shows \"$(step_output)\" <<\\END_OF_FILE"; next}
    /^```./ {language = $4; print "cat >" (file ? file : "/dev/null") " <<\\END_OF_FILE"; file = ""}
  ' "$1"
}

begin_step() { # begin_step LINE
  step_line=$1
  step_begins=$(($(wc -c <"$work/commands.out") + 1))
}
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
  local command=("$bin/lacre" dev "$@" ${ORDERING:+--ordering "$ORDERING"})
  if [ -n "${network_at_terminal:-}" ]; then
    # shellcheck disable=SC2016 # the inner shell expands them.
    at_terminal sh -c 'echo $$ >"$0/dev.pid"; exec "$@" 2>"$0/dev.log"' "$work" "${command[@]}" >"$work/dev.out" &
    dev_job=$!
    soon --while "$dev_job" test -s "$work/dev.pid"
    dev=$(<"$work/dev.pid")
    soon --while "$dev" grep '^Try in another terminal' "$work/dev.out" # the line after the summary
  else
    "${command[@]}" >"$work/dev.out" 2>"$work/dev.log" &
    dev=$!
    dev_job=$dev
    dev_ready "$dev" "$work/dev.out"
    # shellcheck source=/dev/null
    . <(grep -E '^  (network_id|gateway|spki)=' "$work/dev.out") # the lines that the reader of a meter's page pastes
  fi
  cat "$work/dev.out"
  cp "$work/dev.out" . # for a page that keeps it
}

stop_network() {
  local running=$dev
  dev=
  if [ -n "$running" ] && kill -INT "$running" 2>/dev/null; then # only what this script started
    wait "$dev_job" || { echo "the network did not stop cleanly" >&2; return 1; }
  fi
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

mkdir "${folder:-empty}"
cd "${folder:-empty}"
script_of "$page" >"$work/commands.sh"
# shellcheck source=/dev/null
. "$work/commands.sh" </dev/null >>"$work/commands.out" 2>&1
step_line=
show_output

# Check the output that the page promises in its prose. A page may promise nothing there.
# shellcheck disable=SC2016 # the backquotes are Markdown.
tr '\n' ' ' <"$page" | { grep -oE 'The output has `[^`]*`( and `[^`]*`)?' || true; } |
  awk -F '`' '{for (i = 2; i < NF; i += 2) print $i}' >"$work/promises"
while read -r promise; do
  grep -qwF "$promise" "$work/commands.out" || fail "the output lacks: $promise"
done <"$work/promises"
