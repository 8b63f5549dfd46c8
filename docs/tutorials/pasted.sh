#!/usr/bin/env bash
# Pastes the commands that `lacre dev` and `lacre dev --ready` suggest into a plain `sh`, unchanged, in a folder whose
# name needs quoting. It stops at the first failing command.
#
#   docs/tutorials/pasted.sh [path of the lacre binary, default bin/lacre [path of buf, to call the API too]]
set -euo pipefail

lacre=$(realpath "${1:-bin/lacre}")
buf=${2:+$(realpath "$2")}
readme=$(realpath "$(dirname "$0")/../../README.md")
. "$(dirname "$0")/../../testbed/drills/soon.bash"
work=$(mktemp -d)
dev=

stop() {
  if [ -n "$dev" ] && kill -INT "$dev" 2>/dev/null; then # only what this script started
    wait "$dev" || { echo "the network did not stop cleanly" >&2; return 1; }
  fi
  dev=
}
finish() {
  status=$?
  trap - EXIT
  stop || status=1
  if [ "$status" -eq 0 ]; then
    rm -rf "$work"
    echo "all checks passed"
  else
    echo "FAILED (exit $status); everything is kept in $work" >&2
    tail -n 20 "$work"/*/dev.log >&2 || true
  fi
  exit "$status"
}
trap finish EXIT

block() { # block TITLE: the commands below the line that begins with it
  awk -v title="$1" 'index($0, title) == 1 {on = 1; next} /^$/ {on = 0} on' dev.out
}
paste() { # into a shell like that of a second terminal: in another directory, reading standard input
  (cd / && sh -ex)
}

for flags in "" "--ready --every 1s"; do
  printf '\n== lacre dev %s\n' "$flags"
  mkdir "$work/it's $flags" && cd "$work/it's $flags"
  # shellcheck disable=SC2086 # the flags are words
  "$lacre" dev $flags >dev.out 2>dev.log &
  dev=$!
  dev_ready "$dev" dev.out
  block "try, in another terminal" | paste
  if [ -n "$flags" ]; then
    block "try, in another terminal" | sed 's/^  //' >printed
    sed -n '/^lacre meter measurements/,/^```/s/ *#.*//p' "$readme" >readme
    if [ ! -s readme ] || grep -vxF -f printed readme; then
      echo "the README shows commands that are not printed" >&2
      exit 1
    fi
  fi
  if [ -n "$buf" ] && [ -n "$flags" ]; then
    { echo "buf() { '$buf' \"\$@\"; }" && block "call the API" | grep '^  buf '; } | paste | tee answer
    grep -q '"measurements"' answer
  fi
  stop
done
