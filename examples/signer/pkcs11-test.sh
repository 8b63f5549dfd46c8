#!/usr/bin/env bash
# `make hsm` runs this as: pkcs11-test.sh LACRE. It signs an approval through pkcs11-signer.sh with keys that are
# generated in a token and never leave it. The token is a SoftHSM in a private directory. It needs softhsm2, opensc and
# openssl.
set -euo pipefail
lacre=$(realpath "$1")
here=$(cd "$(dirname "$0")" && pwd)
module=
for path in /usr/lib/softhsm/libsofthsm2.so /usr/lib64/pkcs11/libsofthsm2.so /usr/local/lib/softhsm/libsofthsm2.so; do
  if [ -z "$module" ] && [ -e "$path" ]; then module=$path; fi
done
if [ -z "$module" ]; then
  echo "libsofthsm2.so is missing; install softhsm2" >&2
  exit 1
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir tokens
printf 'directories.tokendir = %s\nobjectstore.backend = file\nlog.level = ERROR\n' "$work/tokens" >softhsm2.conf
export SOFTHSM2_CONF=$work/softhsm2.conf
export PKCS11_PIN=271828
softhsm2-util --init-token --free --label inspection --so-pin 31415926 --pin "$PKCS11_PIN" >made
token() { pkcs11-tool --module "$module" --token-label inspection --login --pin env:PKCS11_PIN "$@"; }
token --keypairgen --key-type EC:edwards25519 --id 01 --label body >>made
token --keypairgen --key-type EC:prime256v1 --id 02 --label maker >>made
body="$here/pkcs11-signer.sh $module inspection 01"
maker="$here/pkcs11-signer.sh $module inspection 02"

fail() { echo "FAILED: $*" >&2; cat log >&2; exit 1; }
refused() { # refused TEXT COMMAND...: the command must fail, print TEXT and write nothing
  local says=$1
  shift
  if "$@" --out none.dsse >log 2>&1; then fail "$*: accepted"; fi
  grep -q "$says" log || fail "$*: does not say $says"
  [ ! -e none.dsse ] || fail "$*: wrote a file"
}

# Store the public keys in the same place as those of key files.
"$lacre" key show --signer "$body" >body.txt 2>log || fail "key show, Ed25519"
"$lacre" key show --signer "$maker" >maker.txt 2>log || fail "key show, P-256"
grep -q '^kind *ed25519$' body.txt && grep -q '^kind *p256$' maker.txt || fail "the kinds of the token's keys"

echo "a test report" >report.txt
network=$(printf '%064d' 1)
"$lacre" approval draft --network-id "$network" --notified-body notified-body --policy "2 of a, b, c" --manufacturer Maker --manufacturer-public "$(awk '/^public key/ {print $3}' maker.txt)" --test-report report.txt --unchecked-report --out draft.json 2>log || fail "draft"
digest=$("$lacre" statement show draft.json --digest)

# Both kinds produce valid signatures: the library does not build an envelope from a signature that does not verify.
"$lacre" approval status suspend "$network" --network-id "$network" --predecessor "$network" --out suspend.json 2>log || fail "status"
"$lacre" statement sign suspend.json --digest "$("$lacre" statement show suspend.json --digest)" --signer "$body" --out suspend.dsse 2>log ||
  fail "Ed25519 in the token"
grep -q 'has 1 signature$' log || fail "one signature"
"$lacre" statement sign draft.json --unchecked-report --digest "$digest" --signer "$maker" --out approval.dsse 2>log || fail "P-256 in the token"
verify=0
"$lacre" approval verify approval.dsse --module speed --test-report report.txt >log 2>&1 || verify=$?
[ "$verify" -eq 2 ] || fail "approval verify: exit code $verify, want 2: no configuration says who the body is"
grep -q '^verified *manufacturer' log || fail "the manufacturer's signature does not verify"
# An approval is longer than OpenSC 0.23 can sign with Ed25519. A later version may succeed; no other outcome is
# allowed.
long=signed
if ! "$lacre" statement sign draft.json --unchecked-report --digest "$digest" --signer "$body" --out long.dsse 2>log; then
  grep -q 'did not sign' log && [ ! -e long.dsse ] || fail "Ed25519 over an approval"
  long="refused by the tool"
fi
# A token returns either a high or a low s, and the ledger accepts only low ones (rule B3).
for i in {1..12}; do
  "$lacre" statement sign draft.json --unchecked-report --digest "$digest" --signer "$maker" --out "again-$i.dsse" 2>log || fail "P-256, try $i"
done

# A root key in the token makes an organisation and signs its network; a wrong PIN leaves nothing behind.
if PKCS11_PIN=000000 "$lacre" init solo --organisation solo --replica 127.0.0.1 --signer "$maker" >log 2>&1; then fail "init with a wrong PIN"; fi
[ ! -e solo ] || fail "a wrong PIN left files"
"$lacre" init solo --organisation solo --replica 127.0.0.1 --signer "$maker" >log 2>&1 || fail "init"
[ ! -e solo/keys ] || fail "a root key is stored in a file"
"$lacre" network draft solo/solo.member --name token.example --notified-body "inspection=$(awk '/^public key/ {print $3}' body.txt)" --out draft >drafted 2>log || fail "network draft"
id=$(awk '$1 == "id" {print $2}' drafted)
"$lacre" network sign draft --signer "$maker" --digest "$id" --out solo.sig >log 2>&1 || fail "network sign"
"$lacre" network assemble draft solo.sig --out network >log 2>&1 || fail "network assemble"
"$lacre" network verify network --network-id "$id" >log 2>&1 || fail "network verify"
rm -r solo/nodes solo/ca # which have keys in files

refused 'did not sign' env PKCS11_PIN=000000 "$lacre" statement sign draft.json --unchecked-report --digest "$digest" --signer "$body"
refused 'no public key 07' "$lacre" statement sign draft.json --unchecked-report --digest "$digest" --signer "$here/pkcs11-signer.sh $module inspection 07"
refused 'no public key 01' "$lacre" statement sign draft.json --unchecked-report --digest "$digest" --signer "$here/pkcs11-signer.sh $module nowhere 01"
if grep -rlq 'PRIVATE KEY' --exclude-dir=tokens .; then fail "a private key is stored in a file"; fi
echo "keys in a token (SoftHSM $(softhsm2-util --version), OpenSC): P-256 signed an approval and 12 more, and founded a network, Ed25519 a status, an approval by Ed25519 was $long; a wrong PIN, key and token signed nothing"
