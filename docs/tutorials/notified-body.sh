#!/usr/bin/env bash
# Runs a notified body's year on the command line, from an empty network to a bundle that a court can check. It stops
# at the first failing command and prints its line. It also fails if an attack succeeds, or if a command does not print
# what notified-body.md shows. TestOfficeTutorial in interop/browser follows that page's steps in a browser.
#
#   docs/tutorials/notified-body.sh [path of the lacre binary, default bin/lacre]
set -euo pipefail

lacre=$(realpath "${1:-bin/lacre}")
tables=$(realpath "$(dirname "$0")/../../examples/tables")
# shellcheck source=testbed/drills/soon.bash
. "$(dirname "$0")/../../testbed/drills/soon.bash"
# shellcheck source=docs/tutorials/output.bash
. "$(dirname "$0")/output.bash"
page=$(realpath "$(dirname "$0")/notified-body.md")
work=$(mktemp -d)
dev=
say() { printf '\n== %s\n' "$*"; }
lacre() { "$lacre" "$@"; }

finish() {
  status=$?
  if [ -n "$dev" ] && kill -INT "$dev" 2>/dev/null; then # only what this script started
    wait "$dev" || { echo "the network did not stop cleanly" >&2; [ "$status" -ne 0 ] || status=1; }
  fi
  if [ "$status" -eq 0 ]; then
    rm -rf "$work"
    echo "all checks passed"
  else
    echo "FAILED (exit $status); everything is kept in $work" >&2
    tail -n 20 "$work/dev.log" >&2 || true
  fi
  exit "$status"
}
trap 'echo "line $LINENO: $BASH_COMMAND" >&2' ERR
trap finish EXIT
cd "$work"

refused() { # refused REASON COMMAND: the command must fail and print the reason
  local want=$1
  shift
  if "$@" >refused.out 2>&1; then
    echo "accepted, and should be refused with $want: $*" >&2
    return 1
  fi
  grep -q "$want" refused.out || { cat refused.out >&2; return 1; }
  echo "refused: $(grep -m 1 "$want" refused.out)"
}

# sign FILE OUT KEY..: signs offline, on the machine that has the key. The signer receives the digest through a
# different channel from the file.
sign() {
  local file=$1 out=$2 keys=()
  shift 2
  for key in "$@"; do keys+=(--key "$key"); done
  lacre statement sign "$file" --network network --digest "$(lacre statement show "$file" --digest)" "${keys[@]}" --out "$out" >"$out.shown" 2>&1
}

# as_shown COMMAND [FLAG...]: runs a command of the page with further flags, and compares its output with the page's.
as_shown() {
  local words printed shown
  read -ra words <<<"$1"
  shown=$(awk -v command="$1" 'inside && /^```$/ {exit} inside; $0 == command {found = 1}
    found && /^```text$/ {inside = 1}' "$page")
  [ -n "$shown" ] || { echo "the page shows no output of: $1" >&2; return 1; }
  printed=$(at_terminal "$lacre" "${words[@]:1}" "${@:2}" </dev/null) || { echo "$printed" >&2; return 1; }
  echo "$printed"
  shows "$printed" <<<"$shown"
}

submit() { lacre statement submit "$1" --network network; }

today=$(date -u +%Y-%m-%d) # the day may end while this runs

say "1. a network, and its keys"
"$lacre" dev --network network >dev.out 2>dev.log &
dev=$!
dev_ready "$dev" dev.out
maker=network/keys/example-manufacturer.pem

say "2. the notified body's three keys, two of which must sign from now on"
public=()
for i in 1 2 3; do
  lacre key new "inspector-$i.pem" >"inspector-$i.txt"
  public+=("$(awk '/^public key/ {print $3}' "inspector-$i.txt")")
done
body=(inspector-1.pem inspector-3.pem)
lacre network change draft --network network --notified-body "notified-body@authority=${public[0]},${public[1]},${public[2]}:2" --out body.json
roots=()
for organisation in authority institute university; do roots+=(--key "network/keys/$organisation.pem"); done
lacre statement sign body.json --network network --digest "$(lacre statement show body.json --digest)" "${roots[@]}" \
  --key inspector-1.pem --key inspector-2.pem --key inspector-3.pem --out body.dsse
lacre statement submit body.dsse --network network
lacre trust update --network network
digest=$(lacre trust show --trust network/trust | awk '$1 == "digest" {print $2}')

say "3. the type test, and the approval that names its report"
lacre module test --out report.json
lacre approval draft --network network --test-report report.json --out approval.json
lacre statement show approval.json
sign approval.json half.dsse "$maker"
refused NOT_AUTHORISED lacre statement submit half.dsse --network network --dry-run
sign half.dsse one.dsse "${body[0]}"
refused NOT_AUTHORISED lacre statement submit one.dsse --network network --dry-run
sign one.dsse approval.dsse "${body[1]}"
lacre statement submit approval.dsse --network network --dry-run
submit approval.dsse
lacre module export speed.wasm
lacre approval verify approval.dsse --network network --module speed.wasm --test-report report.json --rerun
lacre approval list --network network

say "4. the module goes to the endorsers; another one is refused, and that is recorded"
as_shown 'lacre module install speed' --network network
cp speed.wasm other.wasm
printf '\0' >>other.wasm
refused UNKNOWN_ALGORITHM lacre module install other.wasm --network network
recorded() { lacre events --network network --kind REFUSED_INSTALLATION >events.txt && grep '^1 event ' events.txt; }
soon --while "$dev" recorded
cat events.txt

say "5. the national table"
table() { # table SECONDS: a table that takes effect so many seconds from now; it must be over ten seconds ahead when it reaches the ledger
  from=$(date -u -d "+$1 seconds" +%Y-%m-%dT%H:%M:%SZ)
  lacre table draft "$tables/br.json" --from "$from" --network network --out "br-$1.draft" &&
    sign "br-$1.draft" "br-$1.dsse" "${body[@]}" && submit "br-$1.dsse"
}
table 14 || table 60 || table 600 # a busy machine needs more than four seconds to sign it
cp "$tables/br.json" .
as_shown 'lacre table consider br.json 150'

say "6. a meter, registered under the table"
as_shown 'lacre meter keygen km-41' --network network
lacre meter register km-41 --network network --table br --model 'LX 2' --type-approval 417/2025 --spacing 2000 --site 'km 41' \
  --parameter channel_delay=0 --seal 4711 --certificate 2026-041 --draft register.json
sign register.json register.dsse "${body[@]}"
submit register.dsse
refused ALREADY_REGISTERED lacre meter register km-41 --network network --parameter channel_delay=0 --draft again.json
until [ "$(date -u +%Y-%m-%dT%H:%M:%SZ)" \> "$from" ]; do sleep 1; done # until then the table is not in force

say "7. vehicles, with pictures that only the authority can read"
printf 'a picture of a plate' >plate
authority=$(lacre evidence key network/keys/authority.evidence.pem)
lacre evidence reader reader --organisation authority --key network/keys/authority.pem --network network
as_shown 'lacre meter simulate km-41 --passes 3 --value 80 --seed 1' --network network \
  --evidence plate --evidence-key "$authority"

say "8. a test that the endorsers do not know to be one"
# The seed makes this script repeatable. A real test omits it, so that the endorsers cannot predict the signals.
lacre canary prepare km-41 --network network --id test-1 --passes 3 --seed 6 --out secret.json --draft commitment.json
sign commitment.json commitment.dsse "${body[@]}"
submit commitment.dsse
lacre canary send km-41 --network network --secret secret.json
lacre canary reveal --network network --secret secret.json --draft reveal.json
sign reveal.json reveal.dsse "${body[@]}"
submit reveal.dsse

say "9. the meter's life: new parameters, a suspension, its end"
lacre meter parameters km-41 --network network --seal 4712 --reason 'loops replaced' --out parameters.json
sign parameters.json parameters.dsse "${body[@]}"
submit parameters.dsse
lacre meter simulate km-41 --network network --passes 1 --value 120 --seed 2
lacre meter status suspend km-41 --network network --reason 'under examination' --out suspend.json
sign suspend.json suspend.dsse "${body[@]}"
submit suspend.dsse
refused METER_NOT_IN_SERVICE lacre meter simulate km-41 --network network --passes 1 --seed 3
lacre meter status resume km-41 --network network --out resume.json
sign resume.json resume.dsse "${body[@]}"
submit resume.dsse
refused OUT_OF_SEQUENCE lacre statement submit suspend.dsse --network network
lacre meter history km-41 --network network

say "10. a sign of life, and silence"
lacre meter keygen km-42 --network network
lacre meter register km-42 --network network --table br --parameter channel_delay=0 --draft register-42.json
sign register-42.json register-42.dsse "${body[@]}"
submit register-42.dsse
lacre meter list --network network
lacre meter heartbeat km-41 --network network
if lacre meter silence --silent 1s --network network >silence.txt 2>/dev/null; then exit 1; fi # two meters are listed
cat silence.txt
grep -q '^km-42 .*never' silence.txt                  # it never measured, and sends no heartbeats
grep -q '^km-41 .*1 newer sample signed' silence.txt  # what was captured while it was suspended never reached the ledger

say "11. a new version, withheld, takes the old one's place"
old=$(sha256sum speed.wasm | cut -d ' ' -f 1)
LC_ALL=C sed 's/3\.0\.0/3.0.1/' speed.wasm >next.wasm # the same computation under another version
new=$(sha256sum next.wasm | cut -d ' ' -f 1)
lacre module inspect next.wasm
lacre module test next.wasm --out next-report.json
lacre approval draft --network network --module next.wasm --schema approval.dsse --fuel-limit 100000000 --withheld \
  --policy "AND('institute','operator')" --test-report next-report.json --out next.json
sign next.json next.dsse "$maker" "${body[@]}"
submit next.dsse
lacre module install next.wasm --network network | tee installed.txt
if grep -q university installed.txt; then exit 1; fi # not contracted
refused PERMISSION_DENIED lacre module get "$new" --network network --tls-key network/nodes/gateway/tls.pem --out no.wasm
lacre module get "$new" --network network --tls-key network/nodes/approval/tls.pem --out escrow.wasm
cmp next.wasm escrow.wasm
lacre meter parameters km-41 --network network --module "$new" --reason 'speed 3.0.1' --out version.json
sign version.json version.dsse "${body[@]}"
submit version.dsse
lacre approval status supersede "$old" --successor "$new" --network network --reason 'speed 3.0.1' --out supersede.json
sign supersede.json supersede.dsse "${body[@]}"
submit supersede.dsse
refused ALGORITHM_NOT_IN_FORCE lacre meter simulate km-42 --network network --passes 1 --seed 4
lacre meter simulate km-41 --network network --passes 2 --value 90 --seed 5
lacre approval list --network network
lacre approval list --network network --at "$from"
lacre approval history "$old" --network network

say "12. the court's bundle, checked offline"
lacre bundle get km-41 1 --network network --module speed --out bundle
lacre receipt verify bundle --trust network/trust --pin "$digest"
lacre receipt show bundle --trust network/trust | tee record.txt
grep -q '^considered .*km/h' record.txt
printf damaged | dd of=bundle bs=1 seek=2000 conv=notrunc status=none
refused refuted lacre receipt verify bundle --trust network/trust

say "13. the picture, read on the record, and erased"
lacre evidence list km-41 --network network >pieces.txt
piece=$(grep -o -m 1 '[0-9a-f]\{64\}' pieces.txt | head -n 1)
lacre evidence get "$piece" --meter km-41 --key network/keys/authority.evidence.pem --purpose 'case 17' --out read --network network
cmp read plate
lacre events --network network --kind EVIDENCE_READ --subject "evidence/$piece" | tee readings.txt
grep -q 'reader of authority at .*: case 17' readings.txt
lacre evidence erase "$piece" --organisation authority --key network/keys/authority.pem --evidence-key "$authority" --rule 'retention is over' --network network
lacre receipt get km-41 1 --network network --out erased.tlog
lacre receipt verify erased.tlog --trust network/trust

say "14. nothing is missing, everything is accounted for"
lacre completeness prove km-41 --network network --from 1 --until 7 --out complete
lacre completeness verify complete --trust network/trust
lacre account --network network
code=0
lacre audit --network network | tee audit.txt || code=$?
grep -q withheld audit.txt
test "$code" -eq 2 # not all could be recomputed: one module is withheld
lacre audit --network network --module escrow.wasm

say "15. forty meters are one file, with one digest"
{
  echo 'Meter;Site;Seal No.;Spacing (mm);Rate (Hz);Channel delay;Certificate no.;Valid from;Valid until;Public key'
  for i in $(seq 1 40); do
    key=$(lacre key new "maker-$i.pem" | awk '/^public key/ {print $3}')
    echo "BR-$i;BR-101 km $i;47$i;2500;1000;0;2026/$i;$(date -u +%Y-%m-%d);$(date -u -d '+1 year' +%Y-%m-%d);$key"
  done
} >meters.csv
lacre meter batch register meters.csv --network network --out meters.json
sign meters.json meters.dsse "${body[@]}"
submit meters.dsse

say "16. slips of the pen: a seal, parameters, and captures in doubt"
lacre meter status seal-broken br-7 --reason 'found open' --network network --out broken.json
sign broken.json broken.dsse "${body[@]}"
submit broken.dsse
lacre meter list --network network --csv | grep '^br-7,barred'
lacre meter correct br-7 --statement 2 --reason 'it was the seal of br-17' --network network --out correction.json
sign correction.json correction.dsse "${body[@]}"
submit correction.dsse
lacre meter list --network network --csv | grep '^br-7,in service'
refused 'was corrected already' lacre meter correct br-7 --statement 2 --reason again --network network

lacre meter status seal-broken br-17 --last-intact "$today" --reason 'found open' --network network --out broken-17.json
sign broken-17.json broken-17.dsse "${body[@]}"
submit broken-17.dsse
lacre meter status resealed br-17 --seal 5017 --certificate 2026/517 --until "$(date -u -d '+1 year' +%Y-%m-%d)" \
  --network network --out resealed.json
sign resealed.json resealed.dsse "${body[@]}"
submit resealed.dsse
lacre meter list --network network --csv | grep '^br-17,in service'

lacre meter keygen br-101 --network network
lacre meter register br-101 --network network --spacing 2000 --parameter channel_delay=0 --draft register-101.json
sign register-101.json register-101.dsse "${body[@]}"
submit register-101.dsse
lacre meter simulate br-101 --network network --passes 2 --seed 4
lacre meter parameters br-101 --parameter 'channel_spacing=2.5 m' --reason 'measured anew' --network network --out right.json
sign right.json right.dsse "${body[@]}"
submit right.dsse
lacre meter correct br-101 --statement 1 --right 2 --reason 'the loops are 2.5 m apart' --network network --out correction.json
lacre meter doubt br-101 --from "$today" --reason 'the road is examined' --network network --out doubt.json
cat correction.json doubt.json >both.json
sign both.json both.dsse "${body[@]}"
submit both.dsse
lacre meter measurements br-101 --network network | tee marked.txt
grep -q 'AGAINST THE VALUE: the parameters .* were corrected: the loops are 2.5 m apart' marked.txt
grep -q 'are in doubt: the road is examined' marked.txt
lacre meter parameters br-101 --seal 4712 --at "$(date -u -d '+6 months' +%Y-%m-%d)" --reason 'half a year too late' --network network --out early.json # it would bar every change until then
sign early.json early.dsse "${body[@]}"
submit early.dsse
lacre meter correct br-101 --statement 3 --reason 'the month was mistyped' --network network --out dropped.json
sign dropped.json dropped.dsse "${body[@]}"
submit dropped.dsse
lacre meter parameters br-101 --seal 4712 --reason 'sealed anew' --network network --out sealed.json
sign sealed.json sealed.dsse "${body[@]}"
submit sealed.dsse
lacre bundle get br-101 1 --network network --module escrow.wasm --out marked
refused Corrected lacre receipt verify marked --trust network/trust
refused '^recalculated  speed: .* km/h, with the corrected parameters of version 2' \
  lacre receipt show marked --trust network/trust

say "17. signed on other machines, overtaken, and drafted again"
mkdir office
verify() { # verify CERTIFICATE FLAGS: the next certificate of km-41
  lacre meter status verified km-41 --certificate "$1" --from "$(date -u +%Y-%m-%dT%H:%M:%SZ)" \
    --until "$(date -u -d '+1 year' +%Y-%m-%d)" --network network --out office/verified.json "${@:2}"
}
refused 'also given for meter br-7' verify 2026/7
verify 2026-042
digest=$(lacre statement show office/verified.json --digest)
cp inspector-1.txt inspector-3.txt office
for i in 1 3; do # no --network: what they need is in the draft
  lacre statement sign office/verified.json --key "inspector-$i.pem" --digest "$digest" --out "office/$i.dsse" 2>signed.txt
  grep 'certificate: "2026-041" -> "2026-042"' signed.txt
done
refused 'is not allowed to sign' lacre statement sign office/verified.json --key "$maker" --digest "$digest" --out no.dsse
lacre statement pending office | tee pending.txt
grep -q 'signed by inspector-1, inspector-3' pending.txt
lacre statement merge office/1.dsse office/3.dsse --out both.dsse
lacre meter parameters km-41 --network network --seal 4713 --out seal.json
sign seal.json seal.dsse "${body[@]}"
submit seal.dsse
refused OUT_OF_SEQUENCE submit both.dsse
lacre statement pending both.dsse --network network --online
lacre statement redraft both.dsse --network network --out again.json
sign again.json again.dsse "${body[@]}"
submit again.dsse

say "18. forty renewals, a withdrawal, and what it affects"
{
  echo 'Meter;Certificate no.;Valid from;Valid until'
  for i in $(seq 1 40); do
    echo "BR-$i;2027/$i;$(date -u -d '+11 months' +%Y-%m-%d);$(date -u -d '+23 months' +%Y-%m-%d)"
  done
} >renewals.csv
lacre meter batch verified renewals.csv --network network --out renewals.json
sign renewals.json renewals.dsse "${body[@]}"
submit renewals.dsse | tail -n 1
new=$(sha256sum escrow.wasm | cut -d ' ' -f 1)
lacre approval status withdraw "$new" --reason 'wrong below 20 km/h' --network network --out withdraw.json
sign withdraw.json withdraw.dsse "${body[@]}"
submit withdraw.dsse
code=0
lacre affected --module "$new" --network network | tee affected.txt || code=$?
test "$code" -eq 2 # km-41 has a missing counter: what it captured while it was suspended
grep -q '^meter br-101' affected.txt
grep -q 'was withdrawn on .*: wrong below 20 km/h' affected.txt
lacre meter list --network network --expiring 90d
