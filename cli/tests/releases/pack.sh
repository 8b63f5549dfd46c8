#!/usr/bin/env bash
# Packs a stopped development network as test data: pack.sh NETWORK ARCHIVE. It needs GNU tar and zstd.
set -euo pipefail
[ $# -eq 2 ] || { echo 'usage: cli/tests/releases/pack.sh NETWORK ARCHIVE.tar.zst' >&2; exit 64; }
network=$(realpath "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The test sets its clock by the files' dates, so the copy keeps them.
cp -a --sparse=always "$network" "$work/net"
rm -rf "$work"/net/{daily,feeder,mirror,nodes/site} # the test runs only the nodes

# The test replaces @ROOT@ with the directory into which it unpacks.
while IFS= read -r file; do
  touch -r "$file" "$work/date"
  sed -i "s#$network#@ROOT@/net#g" "$file"
  touch -r "$work/date" "$file"
done < <(grep -rlIF "$network" "$work/net")

tar -c --sparse --sort=name --owner=0 --group=0 --numeric-owner -C "$work" net | zstd -qf -19 -o "$2"
