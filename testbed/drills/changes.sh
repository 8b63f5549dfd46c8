#!/usr/bin/env bash
# Runs every procedure in docs/operate/changes with the commands taken from those pages, while one meter measures
# without a restart: an organisation joins and leaves, a replica moves, a gateway and an endorser are replaced, and
# network.json is lost. Each organisation's machine is a local directory, and its services are processes on loopback.
# On failure, the script prints the failing line.
#
#   testbed/drills/changes.sh [directory of the binaries, default bin]
set -euo pipefail

bin=$(realpath "${1:-bin}")
pages=$(realpath "$(dirname "$0")/../../docs/operate")
work=$(mktemp -d)
. "$(dirname "$(realpath "$0")")/../../docs/tutorials/processes.sh" # which processes, at which ports
say() { printf '\n== %s (%d s)\n' "$*" "$SECONDS"; }

finish() {
  status=$?
  trap - EXIT ERR
  cd "$work"
  for pid in ${meter:-} ${table:-}; do kill -KILL "$pid" 2>/dev/null || true; done
  kill_all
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

# A machine is a directory: $work/ORGANISATION stands for /var/lib/lacre there, $work/at/ORGANISATION for the home.
home() { # of a node, whatever its name
  local dirs=("$work"/*/nodes/"$1")
  basename "$(dirname "$(dirname "${dirs[0]}")")"
}
stop() { # stop NODE: exit code 6 means that it was removed from the quorum
  local code=0
  kill -TERM "${process[$1]}" 2>/dev/null || true
  wait "${process[$1]}" || code=$?
  unset "process[$1]"
  [ "$code" -eq 0 ] || [ "$code" -eq 6 ] || { echo "$1 ended with exit code $code" >&2; return 1; }
}
systemctl() { # runs a page's service commands on this machine
  local verb=$1 unit node
  shift
  if [ "$1" = --now ]; then shift; fi
  for unit in "$@"; do
    node=${unit#*@}
    if [ "$verb" != enable ]; then stop "$node"; fi
    if [ "$verb" != disable ]; then (cd "$work" && echo "-- $verb" >>"$node.log") && pushd "$work" >/dev/null && start "$node" "$bin" && popd >/dev/null; fi
  done
}
lacre() { # the officer answers the prompts, and repeats nothing: the pages' order leaves only later lines awaited
  if [[ $* != *' --folder '* ]]; then "$bin/lacre" "$@"; return; fi
  local answers=()
  if [[ $* == 'network sync '* || $* == 'node new '* ]]; then answers=(--yes --revoke-gateway); fi
  "$bin/lacre" "$@" "${answers[@]}" <<<"${fingerprint:-}" || [ $? -eq 2 ]
}
applies() { # applies WHO ORGANISATION: whether a line that ends in "# at the WHO" is for an organisation
  case $1 in
  '' | "$2") true ;;
  others) [ "$2" != "$subject" ] ;;
  signers) [[ $2 =~ institute|operator|university ]] ;;
  *) false ;;
  esac
}
declare -A host # name in a page -> address here
fingerprint= # of the pending change
run() { # run PAGE N [HEADING]: runs the Nth sh block of a page or section, each line on the machines that it applies to
  local line who o name
  while IFS= read -r line; do
    who=$(sed -nE 's/.*# at the ([a-z]+)$/\1/p' <<<"$line")
    for o in "${machines[@]}"; do
      applies "$who" "$o" || continue
      ORG=$o
      cd "$work/at/$o"
      local text=${line//\/var\/lib\/lacre/"$work/$o"}
      text=${text//\/media\/a/"$work/$o"} # the stick with its keys
      text=${text//\/mnt\/shared/"$work/shared"}
      text=${text/ --encrypt/}
      for name in "${!host[@]}"; do text=${text//"$name"/"${host[$name]}"}; done
      eval "$text" </dev/null >"$work/said" 2>&1 || { echo "$1, at the $o: $line" >&2; cat "$work/said" >&2; exit 1; }
      if grep -q '^fingerprint ' "$work/said"; then fingerprint=$(sed -n 's/^fingerprint //p' "$work/said"); fi
      if grep -q '^the change is certified' "$work/said"; then fingerprint=; fi
    done
  done < <(awk -v n="$2" -v heading="${3:-}" '
    BEGIN { below = heading == "" }
    /^```/ { code = !code; on = code && $0 == "```sh" && below && ++seen == n; next }
    /^#/ && !code { sub(/^#+ /, ""); below = heading == "" || $0 == heading }
    on { print; any = 1 }
    END { if (!any) print "false # there is no such block" }' "$pages/$1")
  cd "$work"
}

say "1. four organisations run a network"
machines=("${organisations[@]}")
found "$bin/lacre"
mkdir -p shared
for o in "${organisations[@]}" county; do
  mkdir -p "at/$o"
done
for node in "${nodes[@]}"; do start "$node" "$bin"; done
quietly lacre network wait operator
equip "$bin/lacre" --table none

cp operator/trust founding.trust # the meter never gets another one
"$bin/lacre" meter simulate north --network operator --trust founding.trust --passes 100000 --every 250ms >meter.log 2>&1 &
meter=$!
receipts() { (find operator/meters/north/outbox/receipts -name "*.receipt" 2>/dev/null || true) | wc -l; }
measures() { # checks that the long-running meter gets receipts for new measurements
  soon --while "$meter" exceeds $(($(receipts) + 10)) receipts
  echo "$(receipts) vehicles have their receipts"
}
measures
"$bin/lacre" meter measurements north --network operator --json --follow >table.jsonl 2>table.log &
table=$!

say "2. an organisation joins"
port; raft=$port; port; host[ledger.county.example]=127.0.0.1:$port,$raft
port; host[compute.county.example]=127.0.0.1:$port
machines+=(county)
subject=county
for n in 1 2 3 4; do run changes/organisation-joins.md "$n"; done
measures # the receipts have the cosignatures of another quorum

say "3. it leaves"
run changes/organisation-leaves.md 1
machines=("${organisations[@]}")
measures
measured=$(receipts)
rows() { [ "$(wc -l <table.jsonl)" -ge "$measured" ] || { echo "$(wc -l <table.jsonl) rows for $measured receipts"; return 1; }; }
soon rows # it kept measuring under both configurations
kill -TERM "$table"
wait "$table" || { cat table.log >&2; false; }
table=

say "4. a replica moves"
port; raft=$port; port; host[ledger2.institute.example]=127.0.0.1:$port,$raft
run changes/move-a-node.md 1
quietly lacre network wait operator
measures

say "5. a gateway is replaced; the running meter accepts the new one"
host[ingest.operator.example]=${address[gateway-operator]}
known=$(stat -c %s operator/meters/north/outbox/network.json)
subject=operator
run changes/replace-a-node.md 1
soon --while "$meter" exceeds "$known" stat -c %s operator/meters/north/outbox/network.json # it learns of the gateway
run changes/replace-a-node.md 2
measures

say "6. an endorser is replaced"
port; host[compute2.university.example]=127.0.0.1:$port
subject=university
for n in 3 4; do run changes/replace-a-node.md "$n"; done
quietly lacre network wait operator
measures

say "7. network.json is lost and regenerated"
quietly lacre network learn --network operator # it drops the revoked endorser
cp operator/network.json before.json
rm operator/network.json
quietly lacre network learn --network operator # reports what cannot be determined locally
grep 'approval-authority .*address unknown' said
cp institute/network.json at/operator
run change.md 1 'network.json is lost'
diff before.json operator/network.json
soon lacre doctor --network operator

say "8. receipts of all that time verify, and so does the ledger"
kill -INT "$meter"
wait "$meter" || true
meter=
quietly lacre meter simulate north --network operator --trust founding.trust --passes 1 # and sends what waited
checked=0
for file in operator/meters/north/outbox/receipts/*0.receipt; do # one in ten
  quietly "$bin/lacre" receipt verify "$file" --trust operator/trust --strict=false
  checked=$((checked + 1))
done
echo "$checked of $(receipts) receipts verified"
if ls operator/meters/north/outbox/refused/*.sample 2>/dev/null; then exit 1; fi
quietly lacre audit --network authority
tail -n 1 said
