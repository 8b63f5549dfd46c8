# A part of machines.sh: the operator's machine is backed up by the packaged unit, destroyed, and restored with the
# commands of docs/operate/change.md. Its time stamps, evidence and withheld module are then used.
# shellcheck disable=SC2154,SC2016 # machines.sh sets the variables, and the machines expand the quoted scripts

script_at() { # script_at ORGANISATION: runs the script on the standard input
  on "$1" env LACRE_NETWORK=/var/lib/lacre LACRE_PASSPHRASE_FILE=/run/passphrase bash -euxo pipefail -c "$(cat)" \
    </dev/null >"$work/said" 2>&1 || { tail -n 40 "$work/said" >&2; return 1; }
}
backup_time() { # backup_time PORT: prints the metric of one of the operator's nodes
  on operator bash -c 'exec 3<>"/dev/tcp/127.0.0.1/$0"; printf "GET /metrics HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n" >&3
    sed -n "s/^lacre_backup_time_seconds //p" <&3' "$1"
}
stamps() { on operator cat /var/lib/lacre/feeder/public/timestamps/index | wc -l; }

say "4a. the operator gets evidence, a withheld module and time stamps"
CGO_ENABLED=0 go build -C "$here" -o "$work/tsa" ./tsa
carry . authority tsa
for o in authority institute university; do on authority tar -xf - ./keys <"$work/safes/$o.tar"; done
script_at authority <<'SCRIPT'
systemd-run --unit tsa --property StandardOutput=file:/root/authorities.pem /root/tsa :3161
sign() { lacre statement sign "$@" --digest "$(lacre statement show "$1" --digest)" --submit; }
lacre evidence key evidence.pem >evidence.pub
lacre network change draft --evidence-key "authority=$(cat evidence.pub)" --out evidence.json
sign evidence.json --key keys/authority.pem --key keys/institute.pem --key keys/university.pem
lacre network learn
lacre evidence reader reader --organisation authority --key keys/authority.pem
lacre approval draft --renew approval.json --withheld --out withheld.json
sign withheld.json --key inspection.pem --key maker.pem
SCRIPT
soon on authority test -s authorities.pem
carry authority operator authorities.pem evidence.pub
script_at operator <<'SCRIPT'
lacre network learn
for plate in kept erased; do
  echo "$plate" >$plate
  lacre evidence put $plate --meter north --evidence-key "$(cat evidence.pub)" | grep -om1 '[0-9a-f]\{64\}' >$plate.id
done
lacre init /var/lib/lacre --feeder --tsa http://ledger.authority.example:3161/ --authorities authorities.pem
sed -i '/^timestamps:/,/^[a-z]/s/^  every:.*/  every: 5s/; s/^every:.*/every: 1s/' /var/lib/lacre/feeder/config.yaml
systemctl enable --now lacre-feeder
SCRIPT
carry operator authority kept kept.id erased.id
soon exceeds 0 stamps
first_stamp=$(on operator head -n 1 /var/lib/lacre/feeder/public/timestamps/index)

say "4b. it is backed up while it runs, and then lost"
on operator systemd-analyze verify --man=no lacre-backup{,-due}.{service,timer}
on operator systemd-analyze security --threshold=25 --no-pager lacre-backup.service | tail -n 1
for port in 7403 7413 7423; do [ "$(backup_time $port)" = 0 ]; done
run operator 'Back up a machine' 1
cat "$work/said-operator"
on operator sh -c 'rm /var/lib/lacre/nodes/*/last-backup'
run operator 'Back up a machine' 2
for port in 7403 7413 7423; do [[ "$(backup_time $port)" == [1-9]* ]]; done
on operator tar -C / -cf - backup >"$work/backup.tar"
lose operator
script_at authority <<'SCRIPT'
lacre evidence erase "$(cat erased.id)" --organisation authority --key keys/authority.pem \
  --evidence-key "$(cat evidence.pub)" --rule 'retention is over'
rm -r keys
SCRIPT

say "4c. a new machine, whose users have other numbers, is restored"
soon eval '! in_switch ip link show operator' # the kernel removes the lost machine's link later
new_machine operator
on operator systemd-sysusers --inline 'u earlier -' 2>"$work/said"
carry . operator lacre_built.deb
run operator 'Install the programs' 2
on operator tar -C / -xf - <"$work/backup.tar"
run operator 'Restore a machine' 1
start_line=$(grep '^  systemctl enable' "$work/said-operator")
carry authority operator authorities.pem erased.id
script_at operator <<'SCRIPT'
test ! -e "/var/lib/lacre/nodes/gateway-operator/evidence/$(cat erased.id)"
test -z "$(find /var/lib/lacre/nodes/replica-operator ! -user lacre-ledger)"
SCRIPT
restored_stamps=$(stamps)
script_at operator <<<"$start_line"

say "4d. its module measures, its evidence opens, and its stamps date a receipt and continue"
run operator 'Restore a machine' 2
on institute systemctl stop lacre-compute@endorser-institute # the policy now needs the restored endorser
script_at operator <<'SCRIPT'
lacre meter simulate north --passes 5 --seed 2
SCRIPT
on institute systemctl start lacre-compute@endorser-institute
script_at authority <<'SCRIPT'
lacre evidence get "$(cat kept.id)" --meter north --key evidence.pem --purpose drill --out opened
cmp opened kept
SCRIPT
soon exceeds "$restored_stamps" stamps
[ "$(on operator head -n 1 /var/lib/lacre/feeder/public/timestamps/index)" = "$first_stamp" ]
script_at operator <<'SCRIPT'
cp /var/lib/lacre/meters/north/outbox/receipts/00000000000000000005.receipt receipt
lacre receipt renew receipt
lacre receipt verify receipt --trust /var/lib/lacre/trust --authorities authorities.pem --strict=false | grep -i 'stamp'
systemctl start lacre-backup
lacre network restore /backup/lacre --check
test -z "$(find /backup -name "$(cat erased.id)")"
SCRIPT
grep -i stamp "$work/said"
for o in institute university; do script_at "$o" <<<'lacre network learn'; done
