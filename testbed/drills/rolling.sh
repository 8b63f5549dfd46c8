#!/usr/bin/env bash
# Tests maintenance of a running network under continuous traffic from a meter of the newest release. The nine processes
# are upgraded one at a time from that release, and restarted one at a time. Every certificate then expires, and two
# nodes get a new TLS key. No submission may fail: each vehicle must get its receipt, although the meter may have to
# resend. On failure, the script prints the failing line. See docs/operate/change.md and docs/operate/certificates.md.
#
#   testbed/drills/rolling.sh DIR [OLD]    # directories of the binaries; OLD is upgraded from. Needs openssl
set -euo pipefail

new=$(realpath "$1")
old=${2:+$(realpath "$2")}
lacre=$new/lacre
released=${old:-$new}/lacre # founds the network, and is the meter
work=$(mktemp -d)
. "$(dirname "$(realpath "$0")")/../../docs/tutorials/processes.sh" # which processes, at which ports
say() { printf '\n== %s (%d s)\n' "$*" "$SECONDS"; }

finish() {
  status=$?
  trap - EXIT ERR
  touch "$work/stop"
  if [ -n "${traffic:-}" ]; then wait "$traffic" 2>/dev/null || true; fi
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

say "1. four organisations found a network"
found "$released" --readers everybody
for node in "${nodes[@]}"; do start "$node" "${old:-$new}"; done
quietly "$lacre" network wait operator

say "2. an algorithm is approved, a meter registered"
equip "$released"

measure_on() { # simulates vehicles until the file stop exists or a vehicle gets no receipt
  local seed=0
  until [ -e stop ]; do
    seed=$((seed + 1))
    "$released" meter simulate north --network operator --passes 1 --seed "$seed" --timeout 5m >traffic.said 2>&1 ||
      { cp traffic.said traffic.log; return 1; }
    echo "$seed" >passed.new
    mv passed.new passed # readers always see a complete number
  done
}
echo 0 >passed
measure_on &
traffic=$!

roll() { # roll BINARIES: restarts the nodes one at a time, waiting for each to be ready
  for node in "${nodes[@]}"; do
    kill -TERM "${process[$node]}"
    code=0
    wait "${process[$node]}" || code=$?
    if [ "$code" -ne 0 ]; then
      echo "$node ended with exit code $code, want 0" >&2
      exit 1
    fi
    start "$node" "$1"
    quietly "$lacre" network wait operator "$node"
  done
  kill -0 "$traffic" 2>/dev/null || { echo "a submission failed" >&2; exit 1; }
  echo "$(cat passed) vehicles passed, each has its receipt"
}
if [ -n "$old" ]; then
  say "3. a rolling upgrade from $("$old/lacre" version | awk 'NR == 1 {print $2}') to $("$lacre" version | awk 'NR == 1 {print $2}')"
  roll "$new"
  say "3b. the upgrade is rolled back and repeated: the record version is as before"
  roll "$old"
  roll "$new"
fi

say "4. measurements are no longer public"
change() { # change NAME FLAGS..: the next configuration, signed by three of the four organisations
  local name=$1 keys=()
  shift
  for o in authority institute operator; do keys+=(--key "$o/keys/$o.pem"); done
  quietly "$lacre" network change draft --network operator "$@" --out "$name.json"
  quietly "$lacre" statement sign "$name.json" "${keys[@]}" --digest "$("$lacre" statement show "$name.json" --digest)" --out "$name.dsse"
  quietly "$lacre" statement submit "$name.dsse" --network operator
}
replica=(--server "${address[replica-university]}" --spki "$("$lacre" key show university/nodes/replica-university/tls.pem | sed -n 's/^SPKI digest *//p')")
soon "$lacre" receipt get north 1 "${replica[@]}" --out north-1.tlog # as anybody
code=$("$lacre" receipt code north-1.tlog)
change readers --readers concerned
unread() { ! "$lacre" receipt get north 1 "${replica[@]}" >refusal 2>&1 && grep 'PERMISSION_DENIED' refusal; }
soon unread # this replica may certify the change a moment after others
cat said
quietly "$lacre" receipt get "$code" "${replica[@]}" --out with-code.tlog
quietly "$lacre" receipt verify with-code.tlog --trust network/trust --pin "$pin"
before=$(cat passed)
soon --while "$traffic" exceeds $((before + 1)) cat passed
echo "the holder of the notice code $code reads that measurement, and vehicles pass"

say "5. a rolling restart"
roll "$new"

say "6. every certificate expires, and is renewed; nothing is restarted"
trusted() { # trusted NODE: an ordinary TLS client accepts its certificate under the CA
  openssl s_client -connect "${address[$1]}" -verify_return_error -CAfile "$(home "$1")/ca/$(home "$1").crt" -alpn h2 </dev/null >/dev/null 2>&1
}
untrusted() { ! trusted "$1"; }
shows() { # shows NODE yes|no: retries, because a node checks only every ten seconds
  if [ "$2" = yes ]; then set -- trusted "$1"; else set -- untrusted "$1"; fi
  soon --while "${process[$2]}" "$@"
}
soon trusted replica-institute
for node in "${nodes[@]}"; do quietly "$lacre" certificate issue "$(home "$node")" "$node" --until 2024-01-01T00:00:00Z; done
for node in "${nodes[@]}"; do shows "$node" no; done
kill -TERM "${process[gateway-operator]}" # and a node that starts now is accepted
wait "${process[gateway-operator]}"
start gateway-operator "$new"
quietly "$lacre" network wait operator
if "$lacre" doctor --network institute >said 2>&1; then
  echo "doctor finds nothing wrong with a certificate that expired" >&2
  exit 1
fi
grep -A 1 -E '^fail +replica-institute +certificate' said
before=$(cat passed)
soon --while "$traffic" exceeds $((before + 1)) cat passed
for node in "${nodes[@]}"; do quietly "$lacre" certificate issue "$(home "$node")" "$node" --days 365; done
for node in "${nodes[@]}"; do shows "$node" yes; done
soon "$lacre" doctor --network institute

say "7. a replica and an endorser get another TLS key each; the old one is refused"
renew() { # renew NODE
  local o old hex
  o=$(home "$1")
  old=$("$lacre" key show "$o/nodes/$1/tls.pem" | sed -n 's/^SPKI digest *//p')
  quietly "$lacre" key new "$1.pem"
  hex=$("$lacre" key show "$1.pem" | sed -n 's/^SPKI digest *//p')
  quietly "$lacre" node renew-tls "$o/$o.member" "$1" --tls-key "$1.pem" --network operator --draft "$1.json"
  quietly "$lacre" statement sign "$1.json" --key "$o/keys/$o.pem" --key "$o/nodes/$1/signing.pem" --digest "$("$lacre" statement show "$1.json" --digest)" --out "$1.dsse"
  quietly "$lacre" statement submit "$1.dsse" --network operator
  if [ "${1%%-*}" = replica ]; then # it still presents the old key, and keeps calling the others
    local refusal='(PermissionDenied|Unauthenticated)'
    logged() { grep -qE "$1" replica-*.log; }
    soon logged "$refusal.*${old:0:16}|${old:0:16}.*$refusal"
    echo "$1: the old key ${old:0:16}.. is refused"
  fi
  mv "$1.pem" "$o/nodes/$1/tls.pem"
  quietly "$lacre" certificate issue "$o" "$1"
  for o in "${organisations[@]}"; do quietly "$lacre" network learn --spki "$1=$hex" --network "$o"; done
  quietly "$lacre" network wait operator "$1" # presents the new key, and is ready
  echo "$1: the new key ${hex:0:16}.. is registered and shown"
}
renew replica-university
renew endorser-institute
kill -TERM "${process[gateway-operator]}" # it pins both
wait "${process[gateway-operator]}"
start gateway-operator "$new"
quietly "$lacre" network wait operator
before=$(cat passed)
soon --while "$traffic" exceeds $((before + 1)) cat passed
soon "$lacre" doctor --network operator

say "8. every vehicle has its receipt, which verifies"
touch stop
wait "$traffic" || { echo "a submission failed" >&2; exit 1; }
traffic=
receipts=0
for file in operator/meters/*/outbox/receipts/*.receipt; do
  "$lacre" receipt verify "$file" --trust network/trust --pin "$pin" --strict=false >/dev/null
  receipts=$((receipts + 1))
done
if [ "$receipts" -ne "$(cat passed)" ]; then
  echo "$receipts receipts, $(cat passed) vehicles passed" >&2
  exit 1
fi
echo "$receipts of $receipts receipts verified"
quietly "$lacre" audit --network authority
tail -n 1 said
