#!/usr/bin/env bash
# Tests a replica on a disk that fills up and on a file system that becomes read-only. One of four replicas keeps its
# directory on a dedicated ext4 file system, in a private mount namespace. While it waits, the others must issue every
# receipt, and `lacre status` must name the replica and the cause. Once space is freed or the disk is remounted, the
# replica must resume in the same process. On failure, the script prints the failing line. See docs/reference/ports.md
# and services/ledger/DESIGN.md.
#
#   testbed/drills/disk.sh DIR    # directory of the binaries. Needs root, loop devices, e2fsprogs and curl
set -euo pipefail

if [ -z "${IN_NAMESPACE:-}" ]; then
  [ "$(id -u)" -eq 0 ] || { echo "mounting needs root" >&2; exit 1; }
  IN_NAMESPACE=1 exec unshare --mount --propagation private "$0" "$@" # its mounts disappear when it exits, for any reason
fi

bin=$(realpath "$1")
lacre=$bin/lacre
. "$(dirname "$0")/soon.bash"
work=$(mktemp -d)
declare -A process # node -> process id: only what this script started
say() { printf '\n== %s (%d s)\n' "$*" "$SECONDS"; }

finish() {
  status=$?
  trap - EXIT ERR
  for node in "${!process[@]}"; do kill -KILL "${process[$node]}" 2>/dev/null || true; done
  wait 2>/dev/null
  umount "$disk" 2>/dev/null || true
  if [ "$status" -eq 0 ]; then
    rm -rf "$work"
    echo "all checks passed, $SECONDS s"
  else
    echo "FAILED (exit $status); everything is kept in $work, except the contents of the disk" >&2
    for log in "$work"/*.log; do [ -s "$log" ] && { echo "--- $log" >&2; tail -n 3 "$log" >&2; }; done
  fi
  exit "$status"
}
disk=$work/net/nodes/replica-university
trap 'echo "line $LINENO: $BASH_COMMAND" >&2' ERR
trap finish EXIT
cd "$work"
quietly() { "$@" >said 2>&1 || { tail -n 20 said >&2; return 1; }; }
expect() { # expect WHAT COMMAND...: waits until the command succeeds, then prints WHAT
  soon "${@:2}"
  echo "$1"
}

say "1. a network, each node a process"
"$lacre" dev --network net >dev.log 2>&1 &
process[dev]=$!
dev_ready "${process[dev]}" dev.log
kill -TERM "${process[dev]}"
wait "${process[dev]}"
unset 'process[dev]'
truncate -s 8G image # sparse: unwritten blocks take no space
mkfs.ext4 -q image
mv "$disk" copy
mkdir "$disk" # the mount point is empty, so the replica finds no other ledger while the disk is unmounted
mount -o loop image "$disk"
cp -a copy/. "$disk"
for config in net/nodes/*/config.yaml; do
  node=$(basename "$(dirname "$config")")
  case $node in
  replica-*) program=lacre-ledger ;;
  endorser-*) program=lacre-compute ;;
  gateway*) program=lacre-ingest ;;
  approval*) program=lacre-approval ;;
  site) program=lacre-public ;;
  *) echo "this script does not know the program of $node" >&2 && exit 1 ;;
  esac
  "$bin/$program" -config "$config" >>"$node.log" 2>&1 &
  process[$node]=$!
done
quietly "$lacre" network wait net

say "2. an algorithm is approved, a meter registered"
quietly "$lacre" module test --out report.json
quietly "$lacre" approval draft --network net --test-report report.json --out approval.json
quietly "$lacre" statement sign approval.json --key net/keys/notified-body.pem --key net/keys/example-manufacturer.pem \
  --digest "$("$lacre" statement show approval.json --digest)" --out approval.dsse
quietly "$lacre" statement submit approval.dsse --network net
quietly "$lacre" module install speed --network net
quietly "$lacre" meter keygen north --network net
quietly "$lacre" meter register north --network net --key net/keys/notified-body.pem

seed=0
pass() { # pass NUMBER: vehicles pass, and each gets its receipt
  seed=$((seed + 1))
  quietly "$lacre" meter simulate north --network net --passes "$1" --seed "$seed"
}
says() { ! "$lacre" status --network net >status.said && grep -Eq "$1" status.said; } # expects a problem and a failing exit code
notices() { pass 60 && says '^fail +replica-university +ready +its disk cannot be written'; } # also fills preallocated blocks
waits() { # waits CAUSE: lacre status and the log report the cause, and the process keeps running
  expect "lacre status names the replica" notices
  expect "its log gives a remedy" grep -Eq "the disk is not writable.*$1.*remedy" replica-university.log
  for _ in 1 2; do pass 3; done
  echo "the others continue: 6 more vehicles have their receipts"
  kill -0 "${process[replica-university]}"
}
returns() {
  expect "it is ready again, in the same process" "$lacre" network wait net replica-university --timeout 20s
  kill -0 "${process[replica-university]}"
  pass 3
  expect "lacre status reports no problem" "$lacre" status --network net
}
pass 3

say "3. its disk is full"
fallocate -l "$(($(df --output=avail -B1 "$disk" | tail -n 1) - (64 << 20)))" "$disk/ballast"
for _ in 1 2 3; do # each sync releases space that ext4 reserved for its metadata
  dd if=/dev/zero of="$disk/filler" bs=64K oflag=append conv=notrunc 2>/dev/null || true # stops when the disk is full
  sync -f "$disk"
done
waits 'no space left on device'
rm "$disk/filler" "$disk/ballast"
returns

say "4. its file system turns read-only, as ext4 does after an error"
mount -o remount,abort "$disk"
waits 'read-only file system'
expect "it holds nothing open while it waits" umount "$disk"
e2fsck -fy image >said 2>&1 || [ $? -eq 1 ] # 1: errors were corrected
mount -o loop image "$disk"
returns

say "5. it has the ledger of the others"
height() { # height NODE applied|certified
  local address
  address=$(awk '/^admin:/ {on = 1} on && /listen:/ {gsub(/"/, ""); print $2; exit}' "net/nodes/$1/config.yaml")
  curl -fsS "http://$address/metrics" | awk -v name="lacre_ledger_$2_height_blocks" '$1 == name {print $2}'
}
level() { # the other three replicas suffice for a receipt, so this one may still be behind
  local own
  own=$(height replica-university certified) && [ -n "$own" ] || return 1
  for node in "${!process[@]}"; do
    [[ $node != replica-* ]] || [ "$(height "$node" applied)" = "$own" ] || return 1
  done
}
expect "it has the certificate of the newest block" level
kill -TERM "${process[replica-university]}"
wait "${process[replica-university]}"
unset 'process[replica-university]'
quietly "$lacre" audit --network net --ledger "$disk/data"
sed -n '$p' said
[ "$(grep -c 'the disk is not writable' replica-university.log)" -eq 2 ]
