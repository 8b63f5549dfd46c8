#!/usr/bin/env bash
# Four organisations jointly found a network, run it as nine processes through a typical day's operations, and check
# every receipt at the end. docs/operate/deploy.md explains each step. The script stops at the first failing command
# and prints its line.
#
#   docs/tutorials/founding.sh [directory of the binaries, default bin]
#
# LACRE_PORTS may list 22 free loopback ports; otherwise the script finds free ones. If LACRE_SHORT is set, it kills
# one process of each kind instead of all nine.
set -euo pipefail

bin=$(realpath "${1:-bin}")
lacre=$bin/lacre
work=$(mktemp -d)
. "$(dirname "$(realpath "$0")")/processes.sh" # which processes, at which ports
say() { printf '\n== %s\n' "$*"; }

finish() {
  status=$?
  trap - EXIT ERR
  kill_all
  if [ "$status" -eq 0 ]; then
    rm -rf "$work"
    echo "all checks passed"
  else
    echo "FAILED (exit $status); everything is kept in $work" >&2
    tell_logs
  fi
  exit "$status"
}
trap 'echo "line $LINENO: $BASH_COMMAND" >&2' ERR
trap finish EXIT
cd "$work"

sync_as() { # sync_as ORGANISATION CODE FLAGS...: the exit code is 2 while others are awaited
  local code=0
  "$lacre" network sync "$1" --folder shared "${@:3}" </dev/null >said 2>&1 || code=$?
  [ "$code" -eq "$2" ] || { cat said >&2; return 1; }
  tail -n 1 said
}

say "1. each organisation makes its keys, and publishes its member file"
mkdir shared
for o in "${organisations[@]}"; do
  flags=()
  for role in ${roles[$o]}; do
    port
    at=127.0.0.1:$port
    if [ "$role" = replica ]; then
      port
      at=$at,$port
    fi
    flags+=("--${role/approval/approval-service}" "$at")
  done
  "$lacre" init "$o" --folder shared --organisation "$o" "${flags[@]}"
done
if "$lacre" init institute --organisation institute --replica 127.0.0.1; then exit 1; fi # never overwritten
"$lacre" key new inspection.pem >inspection.txt
"$lacre" key new maker.pem
inspection=$(awk '/^public key/ {print $3}' inspection.txt)

say "2. one drafts, and the others sign"
sync_as authority 2 --organisations authority,institute,operator,university --name roads.example --notified-body "inspection@authority=$inspection"
fingerprint=$(sed -n 's/^fingerprint //p' said) # the drafter reads it out to the others
for o in institute operator university; do sync_as "$o" 2 --fingerprint "$fingerprint"; done

say "3. the drafter signs, and each organisation sets up its nodes"
for o in "${organisations[@]}"; do
  admin=()
  for node in "${nodes[@]}"; do
    if [ "$(home "$node")" = "$o" ]; then
      port
      admin+=(--admin "$node=127.0.0.1:$port")
    fi
  done
  sync_as "$o" 0 --fingerprint "$fingerprint" "${admin[@]}"
  cmp authority/genesis "$o/genesis"
done
pin=$(awk '$1 == "trust" {print $3}' said)
cp -r authority/founded network # what a verifier gets
if "$lacre" init institute --network network; then exit 1; fi # once
for node in "${nodes[@]}"; do
  "$lacre" config validate auto "$(home "$node")/nodes/$node/config.yaml"
done

start_all() {
  for node in "${nodes[@]}"; do start "$node" "$bin"; done
  "$lacre" network wait operator
}
stop_all() { # and each exits with code 0
  for node in "${nodes[@]}"; do kill -TERM "${process[$node]}"; done
  for node in "${nodes[@]}"; do
    code=0
    wait "${process[$node]}" || code=$?
    unset "process[$node]"
    if [ "$code" -ne 0 ]; then
      echo "$node ended with exit code $code, want 0" >&2
      exit 1
    fi
  done
}
passes=0
measure() { # measure METER N
  "$lacre" meter simulate "$1" --network operator --passes "$2" --seed $((passes + 1)) --timeout 5m
  passes=$((passes + $2))
}

say "4. nine processes"
start_all

drafted() { # drafted COMMAND...: the digest that it prints is what the drafter reads out to the signers
  "$lacre" "$@" 2>said || { cat said >&2; return 1; }
  digest=$(sed -n 's/^digest \([0-9a-f]*\):.*/\1/p' said)
}

say "5. an algorithm is approved and installed"
"$lacre" module test --out report.json
drafted approval draft --network authority --manufacturer Maker --manufacturer-key maker.pem --test-report report.json --out approval.json
"$lacre" statement sign approval.json --key inspection.pem --digest "$digest" --out half.dsse
"$lacre" statement sign half.dsse --key maker.pem --digest "$digest" --out approval.dsse
"$lacre" statement submit approval.dsse --network authority
"$lacre" module install speed --network operator

say "6. meters are registered, and measure"
"$lacre" meter keygen north --network operator
"$lacre" meter register north --network operator --table none --rate 1000 --channels 2 --spacing 2000 --parameter channel_delay=0 --key inspection.pem
"$lacre" meter keygen south --network operator --kind p256
drafted meter register south --network operator --table none --rate 2000 --channels 2 --spacing 2000 --parameter channel_delay=0 --draft south.json
"$lacre" statement sign south.json --key inspection.pem --digest "$digest" --out south.dsse
"$lacre" statement submit south.dsse --network authority
measure north 5
measure south 5

say "7. each process is killed and started again while measuring goes on"
victims=("${nodes[@]}")
if [ -n "${LACRE_SHORT:-}" ]; then victims=(replica-institute endorser-operator gateway-operator approval-authority); fi
for node in "${victims[@]}"; do
  echo "-- kill -9 $node"
  kill -KILL "${process[$node]}"
  wait "${process[$node]}" 2>/dev/null || true
  if [ "$node" = gateway-operator ]; then # recorded samples wait in the outbox
    for patience in 1s 10s 100s; do # a busy machine may record nothing within a second
      if "$lacre" meter simulate north --network operator --passes 1 --seed 77 --timeout "$patience" >said 2>&1; then exit 1; fi
      if grep -w '1 sample waits in the outbox' said; then break; fi
    done
    grep -qw '1 sample waits in the outbox' said || { cat said >&2; exit 1; }
    passes=$((passes + 1))
  else
    measure north 2
  fi
  start "$node" "$bin"
  "$lacre" network wait operator "$node"
  measure south 1
  measure north 1
done

say "8. all stop cleanly, all start again"
stop_all
start_all
measure north 3
measure south 3

say "9. every receipt, verified with the pinned trust bundle and today's ledger; the whole ledger audited"
receipts=0
for file in operator/meters/*/outbox/receipts/*.receipt; do
  "$lacre" receipt verify "$file" --trust network/trust --pin "$pin" --network authority >/dev/null
  receipts=$((receipts + 1))
done
if [ "$receipts" -ne "$passes" ]; then
  echo "$receipts receipts verified, $passes vehicles passed" >&2
  exit 1
fi
echo "$receipts of $passes receipts verified"
"$lacre" audit --network authority

say "10. a limit is changed through the same folder"
quietly "$lacre" network change draft --network operator --limit lateness=96h --folder shared
fingerprint=$(sed -n 's/^fingerprint //p' said)
sync_as operator 2 --fingerprint "$fingerprint"
sync_as institute 2 --fingerprint "$fingerprint"
sync_as university 0 --fingerprint "$fingerprint"
for o in "${organisations[@]}"; do soon sync_as "$o" 0; done
measure north 1

say "11. stopped, a replica's own directory is audited byte by byte"
stop_all
"$lacre" audit --ledger university/nodes/replica-university/data --trust university/trust
