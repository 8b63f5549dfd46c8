#!/usr/bin/env bash
# Runs the commands of first-measurement.md in order against a private network. It stops at the first failing command
# and prints its line. It also fails if a forged receipt is accepted.
#
#   docs/tutorials/first-measurement.sh [path of the lacre binary, default bin/lacre]
set -euo pipefail

lacre=$(realpath "${1:-bin/lacre}")
recording=$(realpath "$(dirname "$0")/../../meter/testdata/example.csv")
. "$(dirname "$0")/../../testbed/drills/soon.bash"
work=$(mktemp -d)
dev=
say() { printf '\n== %s\n' "$*"; }

stop() {
  if [ -n "$dev" ] && kill -INT "$dev" 2>/dev/null; then # only what this script started
    wait "$dev" || { echo "the network did not stop cleanly" >&2; return 1; }
  fi
  dev=
}
finish() {
  status=$?
  trap - EXIT ERR
  stop || status=1
  if [ "$status" -eq 0 ]; then
    rm -rf "$work"
    echo "all checks passed"
  else
    echo "FAILED (exit $status); everything is kept in $work" >&2
    tail -n 20 "$work/dev.log" >&2 || true
  fi
  exit "$status"
}
trap 'echo "line $LINENO: $BASH_COMMAND" >&2' ERR
trap finish EXIT
cd "$work"

say "1. a network that measures"
"$lacre" dev --ready --every 1s >dev.out 2>dev.log &
dev=$!
dev_ready "$dev" dev.out
digest=$("$lacre" trust show --trust .lacre/dev/trust | awk '$1 == "digest" {print $2}')
echo "trust bundle $digest"

say "2. what was measured"
"$lacre" meter measurements road

say "3. vehicles of your own"
"$lacre" meter simulate my-meter --passes 20 --seed 1
"$lacre" meter simulate my-meter --passes 1 --seed 2 --fault "two vehicles"

say "4. a receipt, verified offline"
"$lacre" receipt get my-meter 1 -o receipt.tlog
"$lacre" receipt verify receipt.tlog --trust .lacre/dev/trust --pin "$digest"

say "5. a bundle, and the result computed again"
"$lacre" bundle get my-meter 1 -o bundle
"$lacre" receipt verify bundle --trust .lacre/dev/trust

say "6. a forged receipt is refused"
# Change one letter of the record.
awk '/^extra /{c=substr($0,200,1); $0=substr($0,1,199) (c=="A"?"B":"A") substr($0,201)} {print}' receipt.tlog >forged.tlog
code=0
"$lacre" receipt verify forged.tlog --trust .lacre/dev/trust || code=$?
if [ "$code" -ne 1 ]; then
  echo "a forged receipt gave exit code $code, want 1 (refuted)" >&2
  exit 1
fi

say "7. another meter"
"$lacre" meter keygen north
"$lacre" meter register north --key .lacre/dev/keys/notified-body.pem --spacing 2000 --rate 1000 \
  --parameter channel_delay=0
"$lacre" meter send north --recording "$recording" --rate 1000

say "8. the whole ledger audited, and a stopped replica's directory"
"$lacre" audit
stop
"$lacre" audit --ledger .lacre/dev/nodes/replica-authority/data --trust .lacre/dev/trust
