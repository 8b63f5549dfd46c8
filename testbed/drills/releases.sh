#!/usr/bin/env bash
# Upgrades a network of record version 5 with two notified bodies to version 6, while a meter of each release measures.
# It then uses everything that version 6 adds, and gives the affected measurements to each release's verifier
# (verdicts.py). The first release founds the network, because a meter must know the founding version.
# See docs/compatibility.md.
#
#   testbed/drills/releases.sh NEW FIRST SECOND THIRD [LATER...]    # directories of binaries, oldest release first
#
# THIRD has record version 5. Any number of later releases may follow, and all of them know version 6.
set -euo pipefail

here=$(dirname "$(realpath "$0")")
new=$(realpath "$1") first=$(realpath "$2") old=$(realpath "$4")
declare -A build=([new]=$new [first]=$first [second]=$(realpath "$3") [third]=$old) # each meter has its build's name
later=()
for programs in "${@:5}"; do
  name=release-$(basename "$programs" | tr . -)
  build[$name]=$(realpath "$programs")
  later+=("$name")
done
for programs in "${build[@]}"; do
  if [ ! -x "$programs/lacre" ]; then
    echo "$programs has no lacre: nothing to upgrade from"
    exit 0
  fi
done
. "$here/upgrade.bash"
git -C "$here/../.." archive "$("$old/lacre" version | awk 'NR == 1 {print $2}')" examples/verify-py | tar -x

roots="authority/keys/authority institute/keys/institute operator/keys/operator"
lacre=$old/lacre # the operators' command
key() { "$lacre" key new "$1.pem" | awk '/^public key/ {print $3}'; }
at() { date -u -d "$1" +%FT%TZ; }
decide() { # decide KEYS COMMAND...: drafts a statement with the command, signs it with the keys, and submits it
  local keys=() key digest
  for key in $1; do keys+=(--key "$key.pem"); done
  rm -f decision.json decision.dsse
  quietly "$lacre" "${@:2}" --network authority --out decision.json
  digest=$("$lacre" statement show decision.json --digest 2>said)
  quietly "$lacre" statement sign decision.json "${keys[@]}" --network authority --out decision.dsse --digest "$digest"
  quietly "$lacre" statement submit decision.dsse --network authority
}
table() { # table ERROR FROM: the next version of the national table, which deducts so many km/h
  cat >table.json <<TABLE
{"tableId": "roads", "value": "speed", "unit": "km/h", "scale": -3, "bands": [{"absolute": "${1}000"}],
 "rounding": "ROUNDING_DOWN", "step": "1000", "source": "an example", "sourceStatus": "SOURCE_STATUS_EXAMPLE"}
TABLE
  decide inspection table draft table.json --from "$(at "@$2")"
}
register() { # register METER FLAGS...
  quietly "$lacre" meter keygen "$1" --network operator
  quietly "$lacre" meter register "$@" --network operator --key inspection.pem
}
pass() { # pass METER...: each makes one measurement
  local meter
  for meter; do quietly "$lacre" meter simulate "$meter" --network operator --passes 1 --seed 1; done
}
learn() { # each build updates its verifier's trust bundle
  local name
  for name in "${!build[@]}"; do
    quietly "${build[$name]}/lacre" trust update --network authority --trust "verifier/$name/trust"
  done
  cp verifier/third/trust verifier/trust
}
judge() { # judge METER COUNTERS OUTCOME FLAGS...
  local counter
  for counter in $2; do /usr/bin/python3 "$here/verdicts.py" "$1" "$counter" "${@:3}" --current "${later[@]}"; done
}

say "1. measurements under the founding configuration"
found "$first/lacre"
mkdir builds fetched
for name in "${!build[@]}"; do
  ln -s "${build[$name]}" "builds/$name"
  mkdir -p "verifier/$name" && cp network/trust "verifier/$name/"
done
for node in "${nodes[@]}"; do start "$node" "$old"; done
quietly "$lacre" network wait operator
equip "$first/lacre"
begins=$(($(date +%s) + 20))
table 7 "$begins"
for meter in "${!build[@]}" claimed moved stopped doubted; do
  register "$meter" --module "speed 1.2.0" --table roads
done
for module in speed energy interval; do # each has a meter of the same name
  echo "no type test" >"$module.txt"
  decide "inspection maker" approval draft --module "$module" --notified-body inspection --manufacturer-key maker.pem \
    --test-report "$module.txt"
  quietly "$lacre" module install "$module" --network operator
  register "$module" --module "$module" --from "$(at "-2 days")" # an interval meter reports past hours
done
cases=(claimed moved stopped doubted speed energy interval)
soon exceeds $((begins + 3)) date +%s
since=$(at "-10 minutes")
pass "${cases[@]}"

say "2. record version 5 with two notified bodies; a meter of each build measures"
decide "$roots" network change draft --record-version 5
decide "$roots rival" network change draft --notified-body "rival=$(key rival)"
pass "${cases[@]}"
drive 400ms second third "${later[@]}" new
( # The first release has no --every. A sample without a receipt stays in the outbox for the next run.
  trap 'exit 0' TERM
  while sleep 0.4; do
    "$first/lacre" meter simulate first --network operator --trust verifier/first/trust --passes 1 --timeout 10s || true
  done
) >first.log 2>&1 &
process[first]=$!
measures "all nodes old"

say "3. the nodes are upgraded one at a time, and the record version is raised"
switch "$new" replica-authority replica-institute endorser-institute
measures "two replicas of each build: every certificate needs both"
rest=(replica-operator replica-university endorser-operator endorser-university gateway-operator approval-authority)
for name in "${later[@]}"; do
  switch "${build[$name]}" "${rest[@]}"
  measures "two replicas of $name, and two of the new build"
done
switch "$new" "${rest[@]}"
lacre=$new/lacre
change version --record-version 6
measures "record version 6"
learn

say "4. a claim, a transfer and the new body's correction"
decide inspection responsibility claim meter/claimed table/roads --notified-body inspection
pass claimed
judge claimed "1 2 3" unchallenged --deducted 7
decide "$roots" responsibility transfer unassigned --to inspection
decide inspection meter status suspend moved --at "$since" --reason "a mistake"
decide "$roots" responsibility transfer meter/moved --to rival
judge moved "1 2" contested --deducted 7
decide rival meter correct moved --statement 2 --reason "another meter was meant"
pass moved
judge moved "1 2 3" unchallenged --deducted 7
decide rival meter correct moved --parameter "channel_spacing=2.5 m" --at "$(at "+1 hour")" --reason "measured again"
judge moved 1 corrected --deducted 7 --later-signer
judge moved "2 3" corrected --deducted 7

say "5. the root keys lift a doubt"
decide rival meter doubt doubted --from "$since" --reason "a dispute"
judge doubted "1 2" contested --deducted 7
decide "$roots" meter doubt doubted --none --reason "unfounded"
pass doubted
judge doubted "1 2 3" unchallenged --deducted 7

say "6. an authority suspends a meter and a module"
decide "$roots market" responsibility surveillance "market=$(key market)"
pass stopped speed
judge stopped "1 3" unchallenged --deducted 7
decide market meter status suspend stopped --at "$since" --reason "an inspection"
decide market approval status suspend "speed 2.0.0" --at "$since" --reason "an inspection"
judge stopped 1 contested --deducted 7 --later-signer
judge stopped "2 3" contested --deducted 7
judge speed "1 2 3" contested
decide inspection meter status resume stopped --reason "repaired"
decide inspection approval status resume "speed 2.0.0" --reason "examined"
soon exceeds $(($(date +%s) + 3)) date +%s # a simulated vehicle passed a moment before it is sent
pass stopped speed
judge stopped 4 unchallenged --deducted 7
judge speed 4 unchallenged

say "7. decisions are replaced before they come into force"
begins=$(($(date +%s) + 40))
table 20 "$begins"
table 3 $((begins - 2))
decide inspection approval status suspend energy --at "$(at "@$begins")" --reason "planned"
decide inspection approval status suspend energy --at "$(at "+2 days")" --reason "postponed"
decide inspection approval status supersede interval --successor energy --at "$(at "@$begins")"
decide inspection approval status supersede interval --cancel
soon exceeds $((begins + 3)) date +%s
pass energy interval
for module in energy interval; do
  judge "$module" "1 2 3" unchallenged --replaced
  decide inspection approval status suspend "$module" --at "$since" --reason "a fault"
  judge "$module" "1 2 3" contested --replaced
done
pass claimed
judge claimed "1 3" unchallenged --deducted 7
judge claimed 4 unchallenged --deducted 3

say "8. a replica joins from a snapshot in another's place, and the gateway restarts"
replace_replica --snapshot
switch "$new" gateway-operator
stop replica-university
learn # the first release's meter also needs the new trust bundle
measures "every certificate needs the new replica"
decide market meter status suspend doubted --at "$since" --reason "an inspection"
judge doubted 1 contested --deducted 7 --later-signer
judge doubted 3 contested --deducted 7
judge claimed 1 unchallenged --deducted 7
for meter in "${!build[@]}"; do judge "$meter" "$(receipts "$meter")" unchallenged --deducted 3; done
start replica-university "$new"
quietly "$lacre" network wait operator replica-university

say "9. a correction of the past alone"
register relaid --module "speed 1.2.0" --table roads
pass relaid
decide inspection meter parameters relaid --site "km 9"
soon exceeds $(($(date +%s) + 3)) date +%s
decide inspection meter correct relaid --statement 1 --parameter "channel_spacing=2.5 m" --at "$(at now)" \
  --reason "a typo"
soon exceeds $(($(date +%s) + 3)) date +%s
pass relaid
judge relaid 1 corrected --deducted 3
judge relaid 2 unchallenged --deducted 3
judge claimed 4 unchallenged --deducted 3 --foreign-doubt

say "10. no submission failed, and the whole ledger passes an audit"
quietly "$first/lacre" trust update --network operator
nothing_lost
