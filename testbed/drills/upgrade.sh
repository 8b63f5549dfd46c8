#!/usr/bin/env bash
# The newest release founds a network of record version 4. The script upgrades it while vehicles pass, and raises its
# record version to the newest. Two meters measure throughout and are never restarted, one of each build. No submission
# may fail, and the release must keep verifying receipts, also after a later change of the replicas.
# See docs/operate/upgrade.md.
#
#   testbed/drills/upgrade.sh NEW OLD    # directories of the binaries; ORDERING=bft chooses the engine
set -euo pipefail

new=$(realpath "$1")
old=$(realpath "$2")
if [ ! -x "$old/lacre" ]; then
  echo "$old has no lacre: nothing to upgrade from"
  exit 0
fi
version=$(awk '$1 == "const" && $2 == "RecordVersion" {print $4}' "$(dirname "$0")/../../core/state/version.go")
. "$(dirname "$(realpath "$0")")/upgrade.bash"
declare -A build=([north]=$old [south]=$new) # of each meter

state() { # state METER ACTION: the notified body's statement about a meter
  quietly "$new/lacre" meter status "$2" "$1" --reason "a test" --network operator --out "$1-$2.json"
  quietly "$new/lacre" statement sign "$1-$2.json" --key inspection.pem --out "$1-$2.dsse" \
    --digest "$("$new/lacre" statement show "$1-$2.json" --digest)"
  quietly "$new/lacre" statement submit "$1-$2.dsse" --network operator
}
verifies() { # verifies METER COUNTER: each build verifies the receipt and the bundle that each build fetches
  local getter verifier file
  for getter in "$old" "$new"; do
    rm -f receipt.tlog* bundle*
    soon "$getter/lacre" receipt get "$1" "$2" --network authority --out receipt.tlog
    quietly "$getter/lacre" bundle get "$1" "$2" --network authority --out bundle
    for verifier in "$old" "$new"; do
      quietly "$verifier/lacre" receipt verify receipt.tlog --trust verifier/trust
      quietly "$verifier/lacre" receipt verify bundle --trust verifier/trust --module speed
    done
  done
  echo "both builds verify measurement $2 of $1, whichever fetched it"
}
streams() { # how many streams of blocks the replicas have started
  local node port sum=0 count
  for node in "${nodes[@]:0:4}"; do
    port=$(awk '/^admin:/ {on = 1} on && /listen:/ {gsub(/.*:|"/, ""); print; exit}' "$(home "$node")/nodes/$node/config.yaml")
    exec 3<>"/dev/tcp/127.0.0.1/$port"
    printf 'GET /metrics HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n' >&3
    count=$(awk '/^grpc_server_started_total.*"StreamBlocks"/ {n += $2} END {print n + 0}' <&3)
    exec 3<&-
    sum=$((sum + count))
  done
  echo "$sum"
}
questions() { # asks about the present with an empty cache, and sets $replays to the streams of blocks that this took
  local before
  rm -rf "$XDG_CACHE_HOME"
  before=$(streams)
  quietly "$new/lacre" receipt verify receipt.tlog --today --trust authority/trust --network authority
  quietly "$new/lacre" meter history north --network authority
  quietly "$new/lacre" node list --network authority
  replays=$(($(streams) - before))
  # It streams the newest records, to look for their evidence; its output says where the state came from.
  "$new/lacre" status --network authority --fail-on stop --json >status.json
}

say "1. the old build founds a network; a meter of each build measures"
found "$old/lacre" --record-version 4
for node in "${nodes[@]}"; do start "$node" "$old"; done
quietly "$old/lacre" network wait operator
equip "$old/lacre"
for meter in south east; do
  quietly "$new/lacre" meter keygen "$meter" --network operator
  quietly "$new/lacre" meter register "$meter" --network operator --key inspection.pem --table none "${simulated[@]}"
done
quietly "$old/lacre" meter simulate east --network operator --passes 1
mkdir verifier && cp network/trust verifier/ # only the old build updates this copy
drive 100ms north south
measures "all nodes old"
verifies north 1

say "2. nodes of both builds work together"
switch "$new" gateway-operator endorser-institute endorser-operator
measures "a new gateway and two new endorsers, old replicas"
switch "$new" replica-authority replica-institute
measures "two replicas of each build: every certificate needs both"
verifies south 1
switch "$old" gateway-operator
switch "$new" replica-operator replica-university
measures "an old gateway, new replicas"
switch "$new" endorser-university gateway-operator approval-authority
measures "all nodes new"
questions
[ "$replays" -gt 0 ] || fail "no stream of blocks was counted below record version 5, where questions replay"

say "3. the record version is raised to $version"
old_knows_version=yes # only then does the old build draft the change
"$old/lacre" network change draft --network operator --record-version "$version" --out probe.json >said 2>&1 ||
  old_knows_version=no
change version --record-version "$version"
measures "record version $version"
quietly "$old/lacre" trust update --network authority --trust verifier/trust
verifies north 1
verifies north "$(receipts north)"

say "4. questions about the present read no history"
questions
[ "$replays" -eq 0 ] || fail "questions about the present started $replays streams of blocks"
grep -q 'by a proof of the register' status.json || fail "status replayed the ledger: $(cat status.json)"
echo "status, receipt verify --today, meter history and node list were answered by proofs"

say "5. what the old programs do now"
state east suspend
verifies east 1  # with a later statement about its own meter
verifies north 1 # and about another one
undecided() { # undecided CODE COMMAND...: the old build names the version as the cause, and refutes nothing
  local code=0
  "$old/lacre" "${@:2}" >said 2>&1 || code=$?
  { [ "$code" -eq "$1" ] && grep -q 'UNSUPPORTED_VERSION' said; } ||
    fail "the old \"lacre ${*:2}\" has exit code $code, want $1 and UNSUPPORTED_VERSION: $(cat said)"
}
if [ "$old_knows_version" = no ]; then
  undecided 2 receipt verify receipt.tlog --today --trust verifier/trust --network authority
  undecided 3 meter history north --network authority
  for node in endorser-university gateway-operator approval-authority; do
    stop "$node"
    start "$node" "$old"
    ends "$node" 5
    start "$node" "$new"
    quietly "$new/lacre" network wait operator "$node"
  done
  measures "an old endorser, gateway and approval service ended with exit code 5"
else
  quietly "$old/lacre" receipt verify receipt.tlog --today --trust verifier/trust --network authority
  quietly "$old/lacre" meter history north --network authority
  switch "$old" endorser-university gateway-operator approval-authority
  measures "an old endorser, gateway and approval service work under record version $version"
  switch "$new" endorser-university gateway-operator approval-authority
fi

say "6. a replica is replaced; its successor fetches blocks of both versions"
replace_replica
stop replica-university
measures "every certificate needs the new replica"
start replica-university "$new"
quietly "$new/lacre" network wait operator replica-university
quietly "$old/lacre" trust update --network authority --trust verifier/trust
verifies north 1
verifies north "$(receipts north)"

say "7. no submission failed, the old build verifies the receipts, and the whole ledger passes an audit"
nothing_lost
