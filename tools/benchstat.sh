#!/usr/bin/env bash
# Compares the Go benchmarks of a commit with those of the working tree. Usage: tools/benchstat.sh BENCHSTAT OLD BENCH
# COUNT PACKAGES... The two run alternately, COUNT times, so that background load affects both equally. benchstat
# reports which differences are significant. On a shared machine, look at the column cpu-ns/measurement.
set -euo pipefail
usage='usage: tools/benchstat.sh BENCHSTAT OLD BENCH COUNT PACKAGES...'
benchstat=$(realpath "${1:?$usage}")
old=${2:?$usage}
bench=${3:?$usage}
count=${4:?$usage}
shift 4
export GOTOOLCHAIN=local # the same Go builds both, whatever the old commit asks for
work=$(mktemp -d)
trap 'git worktree remove --force "$work/old" 2>/dev/null || true; rm -rf "$work"' EXIT
git worktree add --quiet --detach "$work/old" "$old"

run() { # run DIRECTORY FILE PACKAGES...
  local dir=$1 file=$2
  shift 2
  (cd "$dir" && go test -run '^$' -bench "$bench" -benchmem "$@") >>"$file"
}

for ((i = 1; i <= count; i++)); do
  echo "round $i of $count" >&2
  run "$work/old" "$work/old.txt" "$@"
  run . "$work/new.txt" "$@"
done
"$benchstat" "$old=$work/old.txt" "working-tree=$work/new.txt"
