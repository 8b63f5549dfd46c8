#!/usr/bin/env bash
# Runs incidents on networks with real packet loss and delay, and prints what reported each incident and how long meters
# took to measure again. A router delays, drops and rate-limits IP packets, so handshakes and retransmissions are
# affected as on a real link.
#
#   testbed/drills/links.sh BIN [INCIDENT...]    # default: every links/*.sh
#
# It needs root, Go, iproute2, nftables and TUN.
#
# JOBS (3) incidents run at a time, each on a separate network. LACRE_SEED repeats the routers' random choices, ORDERING
# (bft) selects the engine, and KEEP=1 keeps the files of a run that passed. The seed does not repeat the order of
# packets.
#
# Incidents assert outcomes, not durations, and wait up to five minutes for each. To add an incident, write a file in
# links/ that uses links/library.bash.
set -euo pipefail

[ $# -ge 1 ] || { echo "usage: $0 BIN [INCIDENT...]" >&2; exit 2; }
[ "$(id -u)" -eq 0 ] || { echo "creating namespaces needs root" >&2; exit 1; }
here=$(dirname "$(realpath "$0")")
bin=$(realpath "$1")
shift
incidents=("$@")
if [ $# -eq 0 ]; then
  for file in "$here"/links/*.sh; do incidents+=("$(basename "$file" .sh)"); done
fi
for incident in "${incidents[@]}"; do
  [ -f "$here/links/$incident.sh" ] || { echo "no incident $incident in $here/links" >&2; exit 2; }
done

all=$(mktemp -d)
declare -A running=() # process id -> incident
failed=()
finish() {
  local status=$?
  for pid in "${!running[@]}"; do kill -KILL "$pid" 2>/dev/null || true; done
  wait 2>/dev/null
  if [ "$status" -eq 0 ] && [ -z "${KEEP:-}" ]; then rm -rf "$all"; else echo "the files are kept in $all" >&2; fi
}
trap finish EXIT
trap 'exit 130' INT TERM

export LACRE_SEED=${LACRE_SEED:-$SRANDOM}
echo "seed $LACRE_SEED, files in $all"
go build -C "$here/../.." -o "$all/router" ./testbed/internal/router

collect() { # waits for one incident and prints its output
  local pid status=0
  wait -n -p pid "${!running[@]}" || status=$?
  printf '\n=== %s\n' "${running[$pid]}"
  cat "$all/${running[$pid]}/output"
  if [ "$status" -ne 0 ]; then failed+=("${running[$pid]}"); fi
  unset "running[$pid]"
}
for incident in "${incidents[@]}"; do
  if [ "${#running[@]}" -ge "${JOBS:-3}" ]; then collect; fi
  mkdir "$all/$incident"
  # An incident has private network, mount and process namespaces. However it ends, the kernel removes its processes,
  # devices and hosts.
  bin=$bin router=$all/router work=$all/$incident setpriv --pdeathsig KILL \
    unshare --net --mount --pid --mount-proc --kill-child \
    bash -c '. "$1/links/library.bash"; . "$0"; completed=true' "$here/links/$incident.sh" "$here" \
    </dev/null >"$all/$incident/output" 2>&1 &
  running[$!]=$incident
done
while [ "${#running[@]}" -gt 0 ]; do collect; done

printf '\n| incident | reported by | seconds until meters measured again |\n|---|---|--:|\n'
for incident in "${incidents[@]}"; do cat "$all/$incident/rows" 2>/dev/null || true; done
if [ "${#failed[@]}" -gt 0 ]; then
  printf '\nFAILED: %s (seed %s)\n' "${failed[*]}" "$LACRE_SEED" >&2
  exit 1
fi
printf '\nall incidents passed, %d s\n' "$SECONDS"
