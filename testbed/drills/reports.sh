#!/usr/bin/env bash
# Gives the report of a type test on recordings to each release. Those up to 0.4.0 do not know its format, and must call
# it undecidable without running a simulated test in its place. Later ones must repeat the test.
# See docs/reference/type-test.md.
#
#   testbed/drills/reports.sh NEW RELEASE...    # directories of binaries; each RELEASE is named after its version
set -euo pipefail

root=$(dirname "$(realpath "$0")")/../..
lacre=$(realpath "$1")/lacre
mapfile -t releases < <(realpath "${@:2}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

cp "$root/services/compute/testdata/constant.wasm" gauge.wasm
cp "$root/meter/testdata/example.csv" .
printf 'file,reference (Pa)\nexample,83500\n' >bench.csv
cat >schema.json <<SCHEMA
{"parameters": [], "refusals": [], "values": [{"name": "pressure", "unit": "Pa", "scale": 0},
 {"name": "ripple", "unit": "Pa", "scale": 0}, {"name": "sign", "unit": "1", "scale": 0}]}
SCHEMA
{
  "$lacre" module test gauge.wasm example.csv --schema schema.json --rate 1000 --scale 0 --reference bench.csv \
    --permissible 1% --uncertainty 0.1% --out report.json
  "$lacre" key new maker.pem
  "$lacre" approval draft --network-id "$(printf '%064d' 1)" --module gauge.wasm --schema schema.json \
    --fuel-limit 5000 --manufacturer-key maker.pem --test-report report.json --out draft.json
  "$lacre" statement sign draft.json --key maker.pem --out approval.dsse \
    --digest "$("$lacre" statement show draft.json --digest)"
} >setup.log 2>&1 || {
  cat setup.log
  exit 1
}

expect() { # expect PATTERN PROGRAM FLAGS...: nothing is refuted, and the last step matches the pattern
  local code=0
  "$2" approval verify approval.dsse --module gauge.wasm --test-report report.json --rerun "${@:3}" >steps || code=$?
  echo "$2: exit code $code"
  if [ "$code" != 2 ] || ! tail -n 2 steps | grep -E "$1"; then
    cat steps
    exit 1
  fi
}

expect '^verified +type test again' "$lacre" --recording .
for release in "${releases[@]}"; do
  if [ ! -x "$release/lacre" ]; then
    echo "$release has no lacre: not tested"
  elif [[ $(basename "$release") == 0.[1-4].* ]]; then
    expect '^undecidable +type test  ' "$release/lacre"
  else
    expect '^verified +type test again' "$release/lacre" --recording .
  fi
done
