#!/usr/bin/env bash
# Upgrades a network of the released build while vehicles pass, and raises its record version to the newest. Two meters
# measure throughout and are never restarted, one of each build. No submission may fail, and the released build must
# keep verifying receipts, also after a later change of the replicas. docs/operate/upgrade.md.
#
#   testbed/drills/upgrade.sh NEW OLD    # directories of the binaries; ORDERING=bft chooses the engine
set -euo pipefail

new=$(realpath "$1")
old=$(realpath "$2")
if [ ! -x "$old/lacre" ]; then
  echo "$old has no lacre: nothing to upgrade from"
  exit 0
fi
version=5
work=$(mktemp -d)
. "$(dirname "$(realpath "$0")")/../../docs/tutorials/processes.sh" # which processes, at which ports
say() { printf '\n== %s (%d s)\n' "$*" "$SECONDS"; }
fail() { echo "$*" >&2; exit 1; }

declare -A build=([north]=$old [south]=$new) # of each meter
finish() {
  status=$?
  trap - EXIT ERR
  kill_all 2>/dev/null
  if [ "$status" -eq 0 ]; then
    rm -rf "$work"
    echo "all checks passed, $SECONDS s"
  else
    echo "FAILED (exit $status); everything is kept in $work" >&2
    tell_logs
  fi
  exit "$status"
}
trap 'echo "line $LINENO: $BASH_COMMAND" >&2' ERR
trap finish EXIT
cd "$work"
export XDG_CACHE_HOME=$work/cache

home() { cut -d- -f2 <<<"$1"; } # also of replica-institute-2
ends() {                        # ends NODE CODE: waits for the process, and expects that exit code
  local code=0
  wait "${process[$1]}" || code=$?
  unset "process[$1]"
  [ "$code" -eq "$2" ] || fail "$1 ended with exit code $code, want $2"
}
stop() { kill -TERM "${process[$1]}" && ends "$1" 0; }
switch() { # switch BINARIES NODE...: restarts one node after the other with these binaries
  local node
  for node in "${@:2}"; do
    stop "$node"
    start "$node" "$1"
    quietly "$new/lacre" network wait operator "$node"
  done
}
receipts() { (find "operator/meters/$1/outbox/receipts" -name '*.receipt' 2>/dev/null || true) | wc -l; }
measures() { # both meters get receipts for vehicles that pass from now on
  local meter
  for meter in north south; do
    soon --while "${process[$meter]}" exceeds $(($(receipts "$meter") + 4)) receipts "$meter"
  done
  echo "$*: $(receipts north) receipts for the old meter, $(receipts south) for the new one"
}
change() { # change NAME FLAGS...: the next configuration, signed by three organisations and the keys in $also
  local name=$1 keys=() key
  for key in authority/keys/authority.pem institute/keys/institute.pem operator/keys/operator.pem ${also:-}; do
    keys+=(--key "$key")
  done
  quietly "$new/lacre" network change draft --network operator "${@:2}" --out "$name.json"
  quietly "$new/lacre" statement sign "$name.json" "${keys[@]}" --out "$name.dsse" \
    --digest "$("$new/lacre" statement show "$name.json" --digest)"
  # A replica that the change removes may end before it answers; submitting again is safe.
  soon "$new/lacre" statement submit "$name.dsse" --network operator
}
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
found "$old/lacre"
for node in "${nodes[@]}"; do start "$node" "$old"; done
quietly "$old/lacre" network wait operator
equip "$old/lacre"
for meter in south east; do
  quietly "$new/lacre" meter keygen "$meter" --network operator
  quietly "$new/lacre" meter register "$meter" --network operator --key inspection.pem
done
quietly "$old/lacre" meter simulate east --network operator --passes 1
mkdir verifier && cp network/trust verifier/ # only the old build updates this copy
for meter in north south; do
  "${build[$meter]}/lacre" meter simulate "$meter" --network operator --passes 100000 --every 100ms >"$meter.log" 2>&1 &
  process[$meter]=$!
done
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
[ "$replays" -gt 0 ] || fail "no stream of blocks was counted below record version $version, where questions replay"

say "3. the record version is raised to $version"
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

say "6. a replica is replaced; its successor fetches blocks of both versions"
successor=replica-institute-2
keys=institute/nodes/$successor
port; raft=$port; port
quietly "$new/lacre" node new institute --key institute/keys/institute.pem --replica "$successor=127.0.0.1:$port,$raft"
port
sed -i "/^admin:/,/listen:/s/listen:.*/listen: 127.0.0.1:$port/" "$keys/config.yaml"
for o in "${organisations[@]}"; do quietly "$new/lacre" network learn "$keys/$successor.member" --network "$o"; done
for node in "${nodes[@]}"; do kill -HUP "${process[$node]}"; done
quietly "$new/lacre" node register "$keys/$successor.member" --key institute/keys/institute.pem --network institute
quietly "$new/lacre" ledger join "$keys/config.yaml" --network-id "$id"
start "$successor" "$new"
also="$keys/cosigner.pem $keys/log.pem" change swap --add-replica "$keys/$successor.member" --remove-replica replica-institute
ends replica-institute 6
quietly "$new/lacre" network wait operator "$successor" --timeout 5m
stop replica-university
measures "every certificate needs the new replica"
start replica-university "$new"
quietly "$new/lacre" network wait operator replica-university
quietly "$old/lacre" trust update --network authority --trust verifier/trust
verifies north 1
verifies north "$(receipts north)"

say "7. no submission failed, the old build verifies the receipts, and the whole ledger passes an audit"
for meter in north south; do
  kill -INT "${process[$meter]}"
  wait "${process[$meter]}" || true
  unset "process[$meter]"
  quietly "${build[$meter]}/lacre" meter simulate "$meter" --network operator --passes 1 # also sends what was pending
  files=("operator/meters/$meter/outbox/receipts/"*.receipt)
  newest=$((10#$(basename "${files[-1]}" .receipt)))
  [ "${#files[@]}" -eq "$newest" ] || fail "$meter has ${#files[@]} receipts for $newest samples"
  if ls "operator/meters/$meter/outbox/refused/"*.sample 2>/dev/null; then fail "samples of $meter were refused"; fi
  for file in "operator/meters/$meter/outbox/receipts/"*0.receipt "${files[-1]}"; do # one in ten
    quietly "$old/lacre" receipt verify "$file" --trust verifier/trust
  done
  echo "$meter: $newest samples, each with its receipt"
done
quietly "$new/lacre" audit --network authority --cross-check budgeted
tail -n 1 said
