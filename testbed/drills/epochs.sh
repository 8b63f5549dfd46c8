#!/usr/bin/env bash
# Loses two of four replicas just after a change of configuration, and recovers the network. A released meter must then
# get receipts. It refuses an epoch without blocks, so an empty block must have followed the configuration. A replica
# of the release must apply such blocks without counting a bad proposal.
#
#   testbed/drills/epochs.sh NEW OLD    # directories of binaries; OLD is release 0.5.0
set -euo pipefail

new=$(realpath "$1")
old=$(realpath "$2")
if [ ! -x "$old/lacre" ]; then
  echo "$old has no lacre: nothing to upgrade from"
  exit 0
fi
# shellcheck source=testbed/drills/upgrade.bash
. "$(dirname "$(realpath "$0")")/upgrade.bash"
survivors=(institute operator)

metric() { # metric ORGANISATION NAME: prints a metric of the organisation's replica
  local admin
  admin=$(awk '/^admin:/ {on = 1} on && /listen:/ {gsub(/"/, ""); print $2; exit}' "$1/nodes/replica-$1/config.yaml")
  curl -fsS "http://$admin/metrics" | awk -v name="lacre_ledger_$2" '$1 == name {print $2}'
}
certified() { metric "$1" certified_height_blocks; }
reaches() { # reaches HEIGHT ORGANISATION...: waits until their replicas have certified that block
  local organisation
  for organisation in "${@:2}"; do soon exceeds $(($1 - 1)) certified "$organisation"; done
}
configure() { # configure LATENESS: records a configuration, and sets $changed to the height of its block
  quietly "$new/lacre" network wait operator
  changed=$(($(for o in "${survivors[@]}" authority; do certified "$o"; done | sort -n | tail -n 1) + 1))
  change "lateness-$1" --limit "lateness=$1"
}

say "1. the release founds a network whose newest block is a configuration"
found "$old/lacre"
cp network/trust founding.trust
for node in "${nodes[@]}"; do start "$node" "$old"; done
quietly "$old/lacre" network wait operator
equip "$old/lacre"
quietly "$old/lacre" meter simulate north --network operator --trust founding.trust --passes 1 --seed 1
configure 96h
reaches "$changed" "${organisations[@]}"

say "2. three replicas are upgraded, and add an empty block"
for node in "${nodes[@]}"; do stop "$node"; done
for node in "${nodes[@]}"; do
  if [ "$node" != replica-university ]; then start "$node" "$new"; fi # so that a new replica leads
done
reaches $((changed + 1)) authority "${survivors[@]}"
start replica-university "$old"

say "3. an empty block follows the next configuration, and no replica of either build objects"
configure 120h
reaches $((changed + 1)) "${organisations[@]}"
for o in "${organisations[@]}"; do
  [ "$(metric "$o" bad_proposals_total)" = 0 ] || fail "replica-$o counts a bad proposal"
done

say "4. two replicas are lost, and the root keys recover the ledger"
for o in "${organisations[@]}"; do stop "replica-$o"; done
rm -r authority/nodes/replica-authority university/nodes/replica-university
keys=(--key authority/keys/authority.pem)
for o in "${survivors[@]}"; do
  replica=$o/nodes/replica-$o
  quietly "$new/lacre" recovery lock "$replica/config.yaml" --out "$o.lock"
  keys+=(--key "$o/keys/$o.pem" --key "$replica/cosigner.next.pem" --key "$replica/log.next.pem")
done
quietly "$new/lacre" recovery draft ./*.lock --ledger operator/nodes/replica-operator/data "${keys[@]}" \
  --out recovery.dsse
for o in "${survivors[@]}"; do
  quietly "$new/lacre" recovery apply "$o/nodes/replica-$o/config.yaml" recovery.dsse
  start "replica-$o" "$new"
done

say "5. the release's meter gets receipts, and its verifier follows the recovery"
quietly "$old/lacre" meter simulate north --network operator --trust founding.trust --passes 2 --seed 2 --timeout 2m
[ "$(receipts north)" -eq 3 ] || fail "the meter has $(receipts north) receipts, want 3"
cp network/trust verifier.trust
quietly "$old/lacre" trust update --network operator --trust verifier.trust
for receipt in operator/meters/north/outbox/receipts/*.receipt; do
  quietly "$old/lacre" receipt verify "$receipt" --trust verifier.trust
done
