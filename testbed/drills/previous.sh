#!/usr/bin/env bash
# Builds the binaries of a release: previous.sh RELEASE DIR. RELEASE is a version or a commit. If a shallow clone lacks
# the commit, the script reports that and leaves DIR empty. It uses the installed Go and this checkout's flags, so that
# unchanged packages come from Go's cache.
set -euo pipefail

root=$(dirname "$0")/../..
eval "$(make --no-print-directory -C "$root" env)"
commit=$("$root/tools/release.sh" commit "$1")
mkdir -p "$2"
out=$(realpath "$2")
rm -f "$out"/lacre "$out"/lacre-*
if ! git rev-parse --quiet --verify "$commit^{commit}" >/dev/null; then
  echo "this clone has no $commit: nothing to upgrade from"
  exit 0
fi
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
git -C "$root" archive "$commit" | tar -x -C "$tree"
cd "$tree"
go build -ldflags "-X github.com/lacre-metrology/lacre/platform/version.version=$1" -o "$out/" \
  ./cli/cmd/lacre ./services/ledger/cmd/lacre-ledger ./services/compute/cmd/lacre-compute \
  ./services/ingest/cmd/lacre-ingest ./services/approval/cmd/lacre-approval
