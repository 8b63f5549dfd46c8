#!/usr/bin/env bash
# Runs every shell line of docs/reference/api.md against a private network. It calls each gRPC method using only
# server reflection. Usage: tools/curl.sh LACRE BUF
set -euo pipefail
page=$(realpath "$(dirname "$0")/../docs/reference/api.md")
. "$(dirname "$0")/../testbed/drills/soon.bash"
dir=$(mktemp -d)
mkdir "$dir/bin" && ln -s "$(realpath "$1")" "$dir/bin/lacre" && ln -s "$(realpath "$2")" "$dir/bin/buf"
PATH=$dir/bin:$PATH
cd "$dir"
finish() {
  local network
  for network in $(jobs -p); do
    kill -INT "$network" 2>/dev/null && wait "$network" || true
  done
  rm -rf "$dir"
}
trap finish EXIT

count=0
answers() { # answers COMMAND EXPECTED
  eval "$1" >answer 2>&1 || true # a refusal is an answer too
  cat answer
  grep -qF -- "$2" answer
}
check() { # check COMMAND EXPECTED: retries, because one replica certifies a block a moment after the others
  soon answers "$1" "$2"
  echo "ok: $1"
  count=$((count + 1))
}

mark='  # answer: '
awk '/^```sh$/ {shell = 1; next} /^```$/ {shell = 0} shell' "$page" >lines
while IFS= read -r line <&3; do
  case $line in
  *"$mark"*) check "${line%%"$mark"*}" "${line##*"$mark"}" ;;
  *) eval "$line" </dev/null >>setup.log 2>&1 || { printf 'failed: %s\n' "$line" >&2; tail -n 20 setup.log dev.log >&2; exit 1; } ;;
  esac
done 3<lines

# Calls that are refused for unknown callers, and calls about an unregistered meter.
ledger=lacre.ledger.v1.LedgerService
nobody='{"measurement":{"meter_id":"nobody","counter":1}}'
check "call replica-authority $ledger/Submit '{\"records\":[\"AA==\"]}'" PERMISSION_DENIED
check "call replica-authority $ledger/GetMeter '{\"meter_id\":\"nobody\"}'" NOT_FOUND
check "call replica-authority $ledger/ListMeasurements '{\"meter_id\":\"nobody\"}'" NOT_FOUND
check "call replica-authority $ledger/GetReceipt '$nobody'" NOT_FOUND
check "call replica-authority $ledger/GetBundle '$nobody'" NOT_FOUND
echo "$count calls"
