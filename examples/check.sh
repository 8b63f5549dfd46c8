#!/usr/bin/env bash
# Runs every command of docs/tutorials/your-own-meter.md unchanged against a private network, and checks the output
# that the page shows. The meters in Go, Python and C measure, lose their outboxes, and continue. It then follows
# examples/scale-rs/README.md. It needs the tools that the pages list, and stops at the first failing command.
#
#   examples/check.sh [directory of the programs, default bin]
#
# shellcheck disable=SC2094 # "line" is a FIFO, which connects the end of a pipeline to its beginning.
set -euo pipefail

tutorial=your-own-meter
folder="my meters" # a name with a space, to test quoting
# shellcheck source=docs/tutorials/page.bash
. "$(dirname "$0")/../docs/tutorials/page.bash" "${1:-bin}/lacre"
: "${network_id:?}" "${gateway:?}" "${spki:?}" # set where the page starts the network

# The page's Go code consists of lines of the example, in the same order.
shows "$(<"$src/examples/meter-go/main.go")" < <(awk '/^```/ {on = $0 == "```go"; next} on' "$page")

# Each meter delivered twice, the second time without its outbox, and the vectors pass.
for said in 'sample 1 is certified' 'sample 2 is certified'; do
  [ "$(grep -c "$said" "$work/commands.out")" -eq 3 ] || fail "want three times: $said"
done
for meter in go-meter py-meter c-meter; do
  lacre meter measurements "$meter" >measurements.out
  [ "$(grep -c ' 72\.00. ± ' measurements.out)" -eq 2 ] || fail "want 72 km/h twice from $meter"
done
lacre meter conformance answer.json --vectors >conformance.out
grep -q '^ok: 5 samples' conformance.out
if grep '^relay:' "$work/commands.out" >&2; then exit 1; fi # it reports what it could not deliver, and continues

# The Python meter reconnects and backs off.
PYTHONPATH=stubs /usr/bin/python3 -B "$src/examples/meter-py/test_retries.py"

# A recording with decimal commas is refused, because wrong values would be signed.
sed 's/,/;/; s/[.]/,/g' "$src/meter/testdata/example.csv" >commas.csv
PYTHONPATH=stubs /usr/bin/python3 "$src/examples/meter-py/main.py" .lacre/dev/meters/py-meter .lacre/dev/trust "$gateway" \
  .lacre/dev/ca/operator.crt commas.csv 2>said.py || true
./meter-c --strict "$network_id" c-meter .lacre/dev/meters/c-meter/key.pem memory commas.csv <line 2>said.c |
  ./relay .lacre/dev/meters/c-meter .lacre/dev/trust "$gateway" "$spki" >line || true
grep -q 'numbers such as 0.25,0.5$' said.py
grep -q 'numbers, such as 0.25,0.5$' said.c

# With --strict, the exit code distinguishes "recorded, but unusable" from "nothing was signed".
sends() { # sends CODE RECORDING
  local code=0
  PYTHONPATH=stubs /usr/bin/python3 "$src/examples/meter-py/main.py" --strict .lacre/dev/meters/py-meter \
    .lacre/dev/trust "$gateway" .lacre/dev/ca/operator.crt "$2" || code=$?
  [ "$code" -eq "$1" ] || { echo "$2: exit code $code, want $1" >&2; exit 1; }
}
sed -E 's/-?[0-9]+[.][0-9]+/0/g' "$src/meter/testdata/example.csv" >flat.csv
sends 0 "$src/meter/testdata/example.csv"
sends 1 flat.csv
sends 3 commas.csv

# A damaged file in the outbox is named, and the remedy works.
py_outbox=.lacre/dev/meters/py-meter/outbox-py
for damaged in chain:3 00000000000000000001.json:5; do
  file=$py_outbox/${damaged%:*}
  printf '{"coun' >"$file"
  sends "${damaged#*:}" "$src/meter/testdata/example.csv" 2>said.py
  grep -q "^$file is damaged: move it" said.py
  mv "$file" .
  sends 0 "$src/meter/testdata/example.csv"
done

# Blank memory signs nothing, and an old copy continues after the meter's own signature. The relay needs no signing key.
mkdir site
cp .lacre/dev/meters/c-meter/{meter.json,tls.pem} site
measure() { # measure MEMORY [--strict]
  ./meter-c "${@:2}" "$network_id" c-meter .lacre/dev/meters/c-meter/key.pem "$1" "$src/meter/testdata/example.csv" \
    <line 2>said.c | ./relay site .lacre/dev/trust "$gateway" "$spki" >line
}
if measure blank --strict; then exit 1; fi
grep -q 'the memory is blank' said.c
cp memory old-copy
measure memory
grep -q 'warning: the relay is trusted' said.c
measure old-copy --strict
grep -q 'sample 4 is certified' said.c

# The firmware part is strict C11, needs nothing that a microcontroller lacks, and uses little stack in every
# function.
c=$src/examples/meter-c
cc -std=c11 -pedantic -O2 -Wall -Wextra -Wconversion -Wshadow -Wvla -Wframe-larger-than=512 -Werror \
  -c "$c/lacre_line.c" "$c/lacre_meter.c" "$c/sha256.c"
needs=$(nm -u lacre_line.o lacre_meter.o sha256.o |
  awk '$1 == "U" && $2 !~ /^(sha256_.*|mem(cpy|cmp|move|set)|strlen)$/ {print $2}')
[ -z "$needs" ] || { echo "the firmware's part needs $needs" >&2; exit 1; }

# For any input, it writes the bytes that the ledger reads.
(cd "$src" && go run examples/meter-c/differ.go "$work/my meters/.lacre/dev/meters/c-meter/key.pem")

# The scale in Rust gives the same weight through every meter, and Python recomputes it.
rs=$src/examples/scale-rs
script_of "$rs/README.md" >scale.sh
# shellcheck source=/dev/null
. ./scale.sh 2>&1 </dev/null | tee scale.out
[ "$(grep -c ' 11999\.998 ± ' scale.out)" -eq 4 ] || { echo "want 11999.998 kg from each" >&2; exit 1; }
grep 'temperature *52\.397 °C' scale.out
grep 'level *100\.660 dB' scale.out
lacre bundle get scale 1 --module scale.wasm --out scale.bundle
/usr/bin/python3 -B "$src/examples/verify-py/verify.py" scale.bundle --trust .lacre/dev/trust | grep '^verified *re-execution'
refuses() { # refuses CODE SED-SCRIPT
  sed "$2" truck.csv >changed.csv
  { lacre module run scale.wasm --schema "$rs/scale.json" --recording changed.csv --rate 1000 --scale 1 --wide \
    --parameter "grams_per_count=1 g" --parameter "uncertainty=1 g" || true; } | grep "^changed.csv: .*$1"
}
# shellcheck disable=SC2016 # the dollar signs are sed's.
{
  refuses MOVING '$s/.*/0,0/'
  refuses OVERLOAD '$s/.*/8388607,0/'
  refuses MALFORMED_INPUT '4,$d'
}

# The thermometer refuses a NaN.
printf 'divider\n-5\n-5\n' >negative.csv
{ lacre module run thermometer.wasm --schema "$rs/thermometer.json" --recording negative.csv --rate 10 --scale 1 \
  --parameter "b_parameter=3950 K" || true; } | grep '^negative.csv: .*SENSOR_FAULT'

# Mistakes in Rust give no value, with rustc and with cargo.
"$rs/testdata/mistakes.sh"

# The scale's build does not depend on the directory, and gives the documented digest with the documented compiler.
cp "$rs"/*.rs .
digest=$("$rs/build.sh" scale.rs again.wasm)
cmp scale.wasm again.wasm
if [ "$("${RUSTC:-/usr/bin/rustc}" --version)" = "rustc 1.63.0" ]; then
  grep "$digest" "$rs/README.md" || { echo "$rs/README.md lacks the digest $digest" >&2; exit 1; }
else
  echo "NOT COMPARED: the documented digest needs Debian 12's rustc"
fi
