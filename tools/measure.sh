#!/usr/bin/env bash
# Repeats the short runs of docs/performance.md. Usage: tools/measure.sh LACRE DIRECTORY. It runs `lacre bench` with
# each setting in turn, and saves each report as JSON beside table.md and latency.svg. The plot needs jq and gnuplot.
# It takes about twenty minutes. FEED=10000000 feeds more than the default of a million measurements. The figures are
# meaningful only on an otherwise idle machine.
set -euo pipefail
lacre=${1:?usage: tools/measure.sh LACRE DIRECTORY}
dir=${2:?usage: tools/measure.sh LACRE DIRECTORY}
duration=${DURATION:-15s}
mkdir -p "$dir"

reports=()
measure() { # measure NAME FLAGS...
  local name=$1
  shift
  printf '\n=== %s: lacre bench %s\n' "$name" "$*" >&2
  "$lacre" bench --duration "$duration" --warmup 3s --profile "$dir/profiles/$name" --json "$@" >"$dir/$name.json"
  reports+=("$dir/$name.json")
}

measure city --per-second 170 --clients 200
measure city-bft --per-second 170 --clients 200 --ordering bft
measure city-gateways4 --per-second 170 --clients 200 --gateways 4
measure city-bft-gateways4 --per-second 170 --clients 200 --gateways 4 --ordering bft
measure city-unpaced --per-second 170 --clients 200 --block-interval -1s
measure quiet --per-second 2
measure ed25519-1 --clients 1
measure ed25519-50 --clients 50
measure ed25519-200 --clients 200
measure ed25519-600 --clients 600
measure ed25519-1200 --clients 1200
measure p256-50 --clients 50 --kind p256
measure p256-600 --clients 600 --kind p256
measure endorsements1-600 --clients 600 --endorsements 1
measure open-800 --per-second 800 --clients 200

measure backlog-600 --clients 600 --kind mixed --backlog 0.1
measure replicas1-600 --clients 600 --replicas 1
measure replicas7-600 --clients 600 --replicas 7
measure bft-600 --clients 600 --ordering bft
measure ocmf-600 --clients 600 --instrument ocmf
measure delay10-600 --clients 600 --delay 10ms
measure delay40-600 --clients 600 --delay 40ms
measure delay40-1 --clients 1 --delay 40ms

curve=("$dir"/{quiet,city,open-800}.json)
for rate in 10 50 1600 2400 3200 4000 4800 5600 6400; do
  measure "open-$rate" --per-second "$rate" --clients 200
  curve+=("$dir/open-$rate.json")
done
if command -v jq >/dev/null && command -v gnuplot >/dev/null; then
  jq -r '[.configuration.rate_per_second, .latency.p50_ms, .latency.p99_ms] | @tsv' "${curve[@]}" |
    sort -n >"$dir/latency.tsv"
  build=$(jq -r .machine.commit "$dir/city.json")
  (cd "$dir" && gnuplot -e "build='$build'" /dev/stdin) <"$(dirname "$0")/latency.gnuplot"
else
  echo "latency.svg is not drawn: install jq and gnuplot" >&2
fi

alone() { # alone NAME SUBCOMMAND FLAGS...: a report that fits no table
  local name=$1
  shift
  printf '\n=== %s: lacre bench %s\n' "$name" "$*" >&2
  "$lacre" bench "$@" --json >"$dir/$name.json"
}

alone endorsers-ed25519 endorsers --clients 600 --duration "$duration"
alone endorsers-p256 endorsers --clients 600 --kind p256 --duration "$duration"
rm -rf "$dir/fed" # of an earlier run
alone feed feed --measurements "${FEED:-1000000}" --network "$dir/fed" --keep
alone audit audit "$dir/fed" --cross-check budgeted --profile "$dir/audit.pprof"
rm -rf "$dir/fed"
alone plan-check plan --check --duration "$duration"
alone plan plan --report "$dir/ed25519-600.json"

"$lacre" bench table "${reports[@]}" | tee "$dir/table.md"
alone overload overload --stages=false # last, because it exits with 1 if anything was lost or left unanswered
