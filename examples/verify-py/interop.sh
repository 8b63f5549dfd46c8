#!/usr/bin/env bash
# `make interop-py` runs this, from any directory, as: interop.sh [options of differ.py]. It checks the vectors,
# compares the Go and Python verifiers on damaged inputs, and runs `lacre meter conformance` on the output of
# meter.py.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../.."
made=$(mktemp -d)
trap 'rm -rf "$made"' EXIT
python=(/usr/bin/python3 -B) # Debian's, which has python3-cryptography; another python3 on the PATH may not

(cd "$here" && "${python[@]}" -m mypy --cache-dir "$made/mypy")
"${python[@]}" "$here/test_vectors.py"
"${python[@]}" "$here/test_stamps.py"
"${python[@]}" "$here/test_recompute.py"
go build -o "$made/" examples/verify-py/judge.go
"${python[@]}" "$here/differ.py" "$made/judge" "$@"

go build -o "$made/lacre" ./cli/cmd/lacre
"$made/lacre" meter conformance --challenge "$made/challenge.json"
"${python[@]}" "$here/meter.py" "$made/challenge.json" >"$made/answer.json"
"$made/lacre" meter conformance "$made/answer.json" --vectors | tail -n 1

# The command line gives the exit codes of `lacre receipt verify`.
receipts=core/testdata/receipts
expect() { # expect CODE ARGUMENT...
  local want=$1 got=0
  shift
  "${python[@]}" "$here/verify.py" "$@" >"$made/out" 2>&1 || got=$?
  [ "$got" -eq "$want" ] || { echo "verify.py $*: exit code $got, want $want" && cat "$made/out" && exit 1; }
  got=0
  "$made/lacre" receipt verify "$@" >"$made/out" 2>&1 || got=$?
  [ "$got" -eq "$want" ] || { echo "lacre receipt verify $*: exit code $got, want $want" && cat "$made/out" && exit 1; }
}
pin=$("$made/lacre" trust show --trust "$receipts/trust.bundle" | awk '/^digest/ {print $2}')
expect 2 "$receipts/measurement.bundle" --trust "$receipts/trust.bundle" # it lacks the later statements
expect 1 "$receipts/standing.bundle" --trust "$receipts/trust.bundle"    # they contest it
export LACRE_STRICT=0                                                    # from here on, the code is the verdict
expect 0 "$receipts/measurement.bundle" --trust "$receipts/trust.bundle"
expect 0 "$receipts/measurement.receipt" --trust "$receipts/trust.bundle" --pin "$pin" --json
expect 1 "$receipts/measurement.receipt" --trust core/testdata/trust.bundle
expect 1 "$receipts/measurement.receipt" --trust "$receipts/trust.bundle" --pin "${pin//[0-9]/0}"
expect 1 "$receipts/head.proof" --trust "$receipts/trust.bundle"
expect 2 "$receipts/measurement.receipt"
expect 3 "$made/nowhere" --trust "$receipts/trust.bundle"
expect 3 "$receipts/measurement.receipt" --trust "$receipts/measurement.receipt"
expect 64 "$receipts/measurement.receipt" --pin "$pin"
expect 64 "$receipts/measurement.receipt" --trust "$receipts/trust.bundle" --pin 00
for limit in --trust --pin --authorities --retirements; do
  expect 64 "$receipts/measurement.receipt" --trust "$receipts/trust.bundle" "$limit" ""
  expect 64 "$receipts/measurement.receipt" --trust "$receipts/trust.bundle" "$limit" "${pin//[0-9]/0}" "$limit" "$pin"
done
expect 64
echo "exit codes agree"

# Both report the same objections to the value.
expect 0 "$receipts/standing.bundle" --trust "$receipts/trust.bundle"
grep '^AGAINST' "$made/out" >"$made/go"
"${python[@]}" "$here/verify.py" "$receipts/standing.bundle" --trust "$receipts/trust.bundle" | grep '^AGAINST' | diff - "$made/go"
cp "$receipts/measurement.receipt" "$made/receipt"
cp "$receipts/standing.bundle" "$made/receipt.standing"
expect 0 "$made/receipt" --trust "$receipts/trust.bundle"
grep '^AGAINST' "$made/out" | diff - "$made/go"
"${python[@]}" "$here/verify.py" "$made/receipt" --trust "$receipts/trust.bundle" | grep '^AGAINST' | diff - "$made/go"
echo "the objections to a value agree"

# Both use the register file, and know that the standing is complete only with it.
cp "$receipts/register.bundle" "$made/alone"
for want in "true $receipts/register.bundle" "false $made/alone"; do
  arguments=("${want#* }" --trust "$receipts/register.trust" --json)
  expect 0 "${arguments[@]}"
  grep -q "\"whole\": ${want%% *}" "$made/out"
  "${python[@]}" "$here/verify.py" "${arguments[@]}" >"$made/out"
  grep -q "\"whole\": ${want%% *}" "$made/out"
done
echo "register files agree"

# Both read case files, and warn in their first lines until a renewal settles replaced signers.
renewals=core/testdata/renewal
expect 2 "$renewals/cut.zip" --trust "$renewals/newest.trust"
for want in "1 2026.zip" "1 standing.zip" "0 2046.zip"; do
  arguments=("$renewals/${want#* }" --trust "$renewals/newest.trust")
  expect 0 "${arguments[@]}"
  "${python[@]}" "$here/verify.py" "${arguments[@]}" >"$made/python"
  for out in "$made/out" "$made/python"; do
    got=$(head -n 3 "$out" | grep -c '^Not confirmed: the keys that signed this record have been replaced' || true)
    [ "$got" = "${want%% *}" ] || { echo "${want#* }: $got warnings, want ${want%% *}" && cat "$out" && exit 1; }
    [ "$got" = 0 ] || grep -q 'lacre receipt renew' "$out"
  done
done
echo "case files agree"
