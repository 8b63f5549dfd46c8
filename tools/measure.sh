#!/usr/bin/env bash
# Repeats the short runs of docs/performance.md. Usage: tools/measure.sh LACRE DIRECTORY. It runs `lacre bench` with
# each setting in turn, and saves each report as JSON beside table.md and the two plots. It needs jq and gnuplot, and
# root for the endorsers' CPU quotas. It takes about a quarter of an hour. FEED=10000000 feeds more than the default of
# a million measurements. The figures are meaningful only on an otherwise idle machine.
set -euo pipefail
lacre=${1:?usage: tools/measure.sh LACRE DIRECTORY}
dir=${2:?usage: tools/measure.sh LACRE DIRECTORY}
duration=${DURATION:-10s}
mkdir -p "$dir"

alone() { # alone NAME ARGUMENTS...: a report that fits no table
  local name=$1
  shift
  printf '\n=== %s: lacre bench %s\n' "$name" "$*" >&2
  "$lacre" bench "$@" --json >"$dir/$name.json"
}

reports=()
measure() { # measure NAME FLAGS...
  local name=$1
  shift
  alone "$name" --duration "$duration" --warmup 3s --stages=false "$@"
  reports+=("$dir/$name.json")
}

for ordering in raft bft; do
  for clients in 1 50 200 600 1200; do
    measure "clients-$ordering-$clients" --clients "$clients" --ordering "$ordering"
  done
done
measure replicas-1 --clients 600 --replicas 1
measure replicas-7 --clients 600 --replicas 7
measure p256 --clients 600 --kind p256
measure ocmf --clients 600 --instrument ocmf

measure city --clients 200 --per-second 170
measure city-bft --clients 200 --per-second 170 --ordering bft
measure city-gateways --clients 200 --per-second 170 --gateways 4
measure city-800 --clients 200 --per-second 800
measure neighbour --clients 200 --per-second 170 --neighbour-cost 50ms --neighbour-per-second 3 --neighbour-burst 200

most=$(jq '.rate_per_second * 0.8 | ceil' "$dir/clients-raft-600.json")
measure near --clients 600 --per-second "$most"
measure far --clients 600 --per-second "$most" --delay 40ms
measure far-1 --clients 1 --delay 40ms

if [ "$(id -u)" -eq 0 ]; then
  limited=(--module-cost 2ms --endorser-cpu 0.1 --endorsers 2 --clients 200 --warmup 5s)
  for each in 1 2 3 4; do
    measure "endorsers-$each" "${limited[@]}" --endorsers-each "$each"
  done
  measure endorser-lost "${limited[@]}" --endorsers-each 4 --kill-endorser-after 3s
  jq -r '[.configuration.endorsers_each * 2, .rate_per_second] | @tsv' "$dir"/endorsers-[1-4].json \
    >"$dir/endorsers.tsv"
else
  echo "the runs with more endorsers are skipped: CPU quotas need root" >&2
fi

for ordering in raft bft; do
  jq -r '[.configuration.clients, .rate_per_second, .latency.p50_ms] | @tsv' "$dir/clients-$ordering"-*.json |
    sort -n >"$dir/$ordering.tsv"
done
build=$(jq -r .machine.commit "$dir/city.json")
for plot in clients endorsers; do
  [ "$plot" = clients ] || [ -f "$dir/endorsers.tsv" ] || continue
  (cd "$dir" && gnuplot -e "build='$build'" /dev/stdin) <"$(dirname "$0")/$plot.gnuplot"
done

alone stages --clients 600 --duration "$duration" --warmup 3s --profile "$dir/profiles"
alone one-endorser endorsers --clients 600 --duration "$duration"
rm -rf "$dir/fed" # of an earlier run
alone feed feed --measurements "${FEED:-1000000}" --network "$dir/fed" --keep
alone audit audit "$dir/fed" --cross-check budgeted
rm -rf "$dir/fed"

"$lacre" bench table "${reports[@]}" | tee "$dir/table.md"
alone overload overload --stages=false # last, because it exits with 1 if anything was lost or left unanswered
