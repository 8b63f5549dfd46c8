#!/usr/bin/env bash
# Loses or compromises each kind of key once on a development network, and replaces it with the commands in
# docs/operate/keys.md. First it runs an organisation's key ceremony with two file-system images as media. Needs root,
# loop devices, e2fsprogs, iproute2 and openssl. Everything listens on a private loopback interface and is removed at
# the end.
#
#   testbed/drills/keys.sh DIR    # directory of the programs
set -euo pipefail

if [ -z "${LACRE_DRILL:-}" ]; then # private mounts and ports
  [ "$(id -u)" -eq 0 ] || { echo "mounting the media needs root" >&2; exit 1; }
  LACRE_DRILL=1 exec unshare --mount --net "$0" "$@"
fi
ip link set lo up
bin=$(realpath "$1")
here=$(realpath "$(dirname "$0")")
. "$here/soon.bash"
. "$here/media.bash"
PATH=$bin:$PATH
work=$(mktemp -d)
cd "$work"
say() { printf '\n== %s (%d s)\n' "$*" "$SECONDS"; }
finish() {
  status=$?
  trap - EXIT ERR
  if [ "$status" -ne 0 ]; then cat said >&2 || true; fi
  if [ -n "${meter:-}" ]; then kill -KILL "$meter" 2>/dev/null && wait "$meter" 2>/dev/null || true; fi
  if [ -n "${network:-}" ]; then kill -INT "$network" 2>/dev/null && wait "$network" || true; fi
  cd /
  umount "$work"/media/* 2>/dev/null || true
  rm -rf "$work"
  if [ "$status" -eq 0 ]; then echo "all drills passed, $SECONDS s"; else echo "FAILED (exit $status)" >&2; fi
  exit "$status"
}
trap 'echo "line $LINENO: $BASH_COMMAND" >&2' ERR
trap finish EXIT
trap 'exit 130' INT TERM

quietly() { "$@" >said 2>&1; }
refused() { # refused TEXT COMMAND...: the command must fail and print TEXT
  local text=$1
  shift
  if "$@" >said 2>&1; then echo "accepted: $*" >&2; return 1; fi
  grep -q -- "$text" said
}
public() { lacre key show "$1" | awk '/^public key/ {print $3}'; }
drafted() { # drafted COMMAND...: writes draft.json, and saves the digest that the drafter reads out
  local flag=--out
  [ "$1" != node ] || flag=--draft
  rm -f draft.json
  quietly lacre "$@" --network net "$flag" draft.json
  digest=$(awk '$1 == "digest" {print $2}' said)
}
signed() { # signed KEY...: signs with all keys, submits, and waits for every node to follow
  local key keys=()
  for key in "$@"; do keys+=(--key "$key"); done
  quietly lacre statement sign draft.json "${keys[@]}" --digest "$digest" --network net --out draft.dsse
  quietly lacre statement submit draft.dsse --network net
  quietly lacre trust update --network net
  measures
}

# What a person types.
export LACRE_PASSPHRASE_FILE=$work/passphrase
(umask 077 && echo "four words of a drill" >passphrase)

say "the ceremony"
mkdir media media/{a,b,c}
for medium in a b c; do blank_medium "media/$medium"; done
quietly "$here/../../deploy/ceremony.sh" county county media/a media/b --endorser 127.0.0.1:17411
[ ! -e county/keys/county.pem ] && [ ! -e county/ca/county.pem ] && [ -e county/nodes/endorser-county/signing.pem ]
if grep -rl 'BEGIN PRIVATE KEY' media; then echo "a medium contains an unencrypted key" >&2; exit 1; fi
grep -q "^root key *$(public media/a/keys/county.pem)$" county/ceremony.txt

say "a medium is lost: a new one is copied from the second"
umount media/a
refused 'no medium is mounted' lacre key backup media/b --out media/a --out media/c --remove
quietly lacre key backup media/b --out media/c
[ "$(public media/c/keys/county.pem)" = "$(public media/b/keys/county.pem)" ]
refused 'only copy' lacre key backup media/b --out media/c --remove

say "a file system in memory is no medium"
for kind in tmpfs ramfs; do
  mount -t "$kind" none media/a
  refused 'is in memory' lacre key backup media/b --out media/a --out media/c --remove
  umount media/a
done
[ -e media/b/keys/county.pem ]

say "a network, for all other drills"
lacre dev --network net --ready --every 0 >dev.log 2>&1 &
network=$!
dev_ready "$network" dev.log
roots=(net/keys/authority.pem net/keys/institute.pem net/keys/operator.pem)

# One meter runs through all drills, with the founding trust bundle and without a restart.
cp net/trust founding.trust
lacre meter simulate road --network net --trust founding.trust --passes 100000 --every 500ms >meter.log 2>&1 &
meter=$!
receipts() { (find net/meters/road/outbox/receipts -name '*.receipt' 2>/dev/null || true) | wc -l; }
measures() { # it gets more receipts than were in flight
  soon --while "$meter" exceeds $(($(receipts) + 2)) receipts || { cp meter.log said; return 1; }
}
measures

say "a root key is lost: the others give the organisation another one, and its nodes stay"
rm net/keys/university.pem
quietly lacre key new university.pem --encrypt
change=(network change draft --root-key "university=$(public university.pem)")
refused 'choose which of its nodes to keep' lacre "${change[@]}" --network net --out draft.json
nodes=$(sed -n 's/.*--keep-all \([0-9a-f]*\) .*/\1/p' said) # compared with what the university runs
drafted "${change[@]}" --keep-all "$nodes"
signed "${roots[@]}" university.pem
quietly lacre node list --network net --organisation university
grep -q '^replica-university .* in force$' said
quietly lacre network wait net replica-university
mkdir university
cp -r net/{university.member,genesis,trust,network.json,configurations} university
mkdir university/ca && cp net/ca/university.* university/ca
quietly lacre node new university --key university.pem --endorser second=127.0.0.1:17412

say "a root key is copied, and a node registered with it: it ends with the key"
mkdir -p thief/ca && cp net/institute.member thief && cp net/ca/institute.* thief/ca
quietly lacre node new thief --key net/keys/institute.pem --endorser unseen=127.0.0.1:17413
drafted node register thief/nodes/unseen/unseen.member
signed net/keys/institute.pem thief/nodes/unseen/signing.pem
quietly lacre events --network net --kind NODE_REGISTERED
grep -q 'node/unseen' said
quietly lacre key new institute.pem --encrypt
drafted network change draft --root-key "institute=$(public institute.pem)" --keep-own
signed "${roots[@]}" institute.pem
quietly lacre node list --network net --organisation institute
grep -q '^unseen .* ended ' said && grep -q '^endorser-institute .* in force$' said
drafted node revoke endorser-institute --reason drill
refused 'NOT_AUTHORISED\|is not allowed to sign\|not one of' lacre statement sign draft.json --key net/keys/institute.pem --digest "$digest" --network net --online --out no.dsse
roots[1]=institute.pem

say "a node's signing key is copied: the node ends, and another takes its place"
signed institute.pem
cp net/{trust,configurations,genesis,network.json} thief # the institute's own directory from now on
quietly lacre node new thief --key institute.pem --endorser endorser-institute-2=127.0.0.1:17414
drafted node register thief/nodes/endorser-institute-2/endorser-institute-2.member
signed institute.pem thief/nodes/endorser-institute-2/signing.pem

say "a notified body's key is copied or lost: the organisations name another one"
quietly lacre key new inspector.pem --encrypt
drafted network change draft --notified-body "notified-body@authority=$(public inspector.pem)" --evidence-key "authority=$(lacre evidence key evidence.age --encrypt)"
signed "${roots[@]}" inspector.pem
quietly lacre module test --out report.json
quietly lacre approval draft --network net --renew net/approval.dsse --test-report report.json --out draft.json
digest=$(awk '$1 == "digest" {print substr($2, 1, 64)}' said)
refused 'NOT_AUTHORISED' lacre statement sign draft.json --key net/keys/notified-body.pem --network net --digest "$digest" --out no.dsse
quietly lacre statement sign draft.json --key inspector.pem --key net/keys/example-manufacturer.pem --network net --digest "$digest" --out draft.dsse
quietly lacre statement submit draft.dsse --network net

say "a meter's key is copied: the meter is barred, and continues under another id"
register() {
  quietly lacre meter keygen "$1" --network net
  quietly lacre meter register "$1" --network net --key inspector.pem
}
register north
drafted meter status key-compromised north --reason drill
signed inspector.pem
quietly lacre meter list --network net
grep -q '^north *barred' said
register north-2
quietly lacre module install speed --network net
quietly lacre meter simulate north-2 --passes 1 --seed 1 --network net
refused 'BARRED\|COMPROMISED\|barred' lacre meter simulate north --passes 1 --seed 1 --timeout 15s --network net

say "a CA's key is lost: another CA certifies the node's TLS key"
node=net/nodes/replica-authority
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ca.pem -out ca.crt -subj "/CN=another CA" -days 3650 2>said
openssl req -new -key $node/tls-p256.pem -subj /CN=replica-authority -addext subjectAltName=IP:127.0.0.1 2>said |
  openssl x509 -req -CA ca.crt -CAkey ca.pem -days 365 -copy_extensions copy -out tls.crt 2>said
cp tls.crt $node/tls-p256.crt
address=$(awk -F'"' '/"id": "replica-authority"/ {found = 1} found && $2 == "address" {print $4; exit}' net/network.json)
# A node checks its certificate files every ten seconds.
soon --while "$network" \
  openssl s_client -connect "$address" -CAfile ca.crt -sigalgs ECDSA+SHA256 -alpn h2 -verify_return_error </dev/null

say "no organisation lost its replica"
four_replicas() { quietly lacre status --network net || true; [ "$(grep -c '^replica-.* s ago' said)" -eq 4 ]; }
soon --while "$network" four_replicas # a busy replica may not answer the first time
