#!/usr/bin/env bash
# Plays random scripts through the state transition of RELEASE and of the working tree, under every record version of
# RELEASE, and fails unless outcomes, blocks and states are identical. RELEASE is a version or a commit. A shallow clone
# may lack the commit; then only the committed recording is played.
#
#   tools/same-blocks.sh RELEASE [COUNT [FILE]]    # COUNT (50) scripts for each version; FILE keeps the recording
#
# LACRE_SEED repeats a run.
set -euo pipefail
eval "$(make --no-print-directory env)" # both trees use the installed Go, and share the cache of the main build

commit=$(tools/release.sh commit "${1:?usage: tools/same-blocks.sh RELEASE [COUNT [FILE]]}")
play() { go test -vet=off -count=1 -run TestC5_ScriptsGiveTheBlocksOfTheReleasedBuild "$@" ./core/state; }
if ! git rev-parse --quiet --verify "$commit^{commit}" >/dev/null; then
  echo "this clone has no $commit: playing only the committed recording"
  play -v
  exit
fi
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
export LACRE_SEED=${LACRE_SEED:-$((RANDOM * 32768 + RANDOM))} LACRE_SCRIPTS
LACRE_SCRIPTS=$(realpath "${3:-$tree/scripts.json.gz}")
echo "seed $LACRE_SEED"
git archive "$commit" | tar -x -C "$tree"
cp core/state/scripts_test.go "$tree/core/state/"
(cd "$tree" && LACRE_RECORD=${2:-50} play)
play -v
