# To be sourced after machine.bash: a network of one organisation on a machine with lacre's programs and units.
#
#   found NAME     # founds it in /var/lib/lacre, offline
#   measure NAME   # approves the algorithm, registers a meter and lets five vehicles pass
#
# ${units[@]} are its services.

units=(lacre-ledger@replica-solo lacre-compute@endorser-solo lacre-ingest@gateway-solo lacre-approval@approval-solo lacre-public@site)

found() {
  on "$1" bash -euo pipefail >"$work/said" 2>&1 <<'FOUND' || { cat "$work/said" >&2; return 1; }
lacre init /var/lib/lacre --organisation solo --replica 127.0.0.1 --endorser 127.0.0.1 --gateway 127.0.0.1 --approval-service 127.0.0.1
chmod 0711 /var/lib/lacre/nodes
lacre key new maker.pem
key=$(lacre key new inspection.pem | sed -n 's/^public key *//p')
lacre network draft /var/lib/lacre/*.member --name solo.example --notified-body "inspection=$key" --readers everybody --out draft >drafted
id=$(sed -n 's/^ *id  *\([0-9a-f]*\).*/\1/p' drafted) # these machines have no awk
lacre network sign draft --key /var/lib/lacre/keys/solo.pem --member /var/lib/lacre/solo.member --digest "$id" --out solo.sig
lacre network assemble draft solo.sig --out network
lacre init /var/lib/lacre --network network
lacre init /var/lib/lacre --site
lacre config validate public /var/lib/lacre/nodes/site/config.yaml
FOUND
}

measure() {
  on "$1" bash -euo pipefail >"$work/said" 2>&1 <<'MEASURE' || { cat "$work/said" >&2; return 1; }
network=/var/lib/lacre
lacre module test --out report.json
lacre approval draft --network $network --manufacturer Maker --manufacturer-key maker.pem --test-report report.json --out approval.json
lacre statement sign approval.json --key inspection.pem --digest "$(lacre statement show approval.json --digest)" --out half.dsse
lacre statement sign half.dsse --key maker.pem --digest "$(lacre statement show half.dsse --digest)" --out approval.dsse
lacre statement submit approval.dsse --network $network
lacre module install speed --network $network
lacre meter keygen north --network $network
lacre meter register north --network $network --key inspection.pem --table none --rate 1000 --channels 2 --spacing 2000 --parameter channel_delay=0
lacre meter simulate north --network $network --passes 5
MEASURE
}
