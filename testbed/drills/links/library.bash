# The functions that incidents use. ../links.sh sources this file and then one incident, in private namespaces and
# with $bin (the programs), $router and $work (the current directory) set.
#
# A host is a network namespace whose only link leads to the router. found_network creates one host per organisation and
# the host "gateway" for gateway-operator. The incident's shell runs on the host "desk", so a plain `lacre`
# command also crosses the router. Nodes listen on their default ports and log to NODE.log.
set -Eeuo pipefail
repository=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../..")
. "$repository/docs/tutorials/processes.sh" # nodes, roles, quietly, soon, agree, equip, simulated
ORDERING=${ORDERING:-bft}
cd "$work"

say() { printf '== %s (%d s)\n' "$*" "$SECONDS"; }
fail() { echo "$*" >&2; exit 1; }
lacre() { "$bin/lacre" "$@"; }
completed=false # ../links.sh sets it after the incident's last line
finish() {
  local status=$?
  trap - EXIT ERR
  # After a signal that has no trap, $? is still the status of the last command.
  if [ "$status" -eq 0 ] && ! "$completed"; then
    echo "the incident was ended before its last line" >&2
    status=1
  fi
  if [ "$status" -eq 0 ]; then say passed; else tell_logs; fi
  exit "$status"
}
trap 'echo "${BASH_SOURCE[0]##*/}:$LINENO: $BASH_COMMAND" >&2' ERR
trap finish EXIT
trap 'exit 130' INT TERM

# Hosts and links

declare -A ip=() # host -> address
add_host() { # add_host HOST: a name of at most 15 characters; sets ${ip[HOST]}
  ip[$1]=10.0.0.$((${#ip[@]} + 1))
  route add "$1" "${ip[$1]}"
  if [ "$1" = desk ]; then
    ip netns attach desk $$
  else
    ip netns add "$1"
    ip link set dev "$1" netns "$1"
  fi
  ip -n "$1" -batch - <<<"link set dev lo up
address add ${ip[$1]}/24 dev $1
link set dev $1 up"
}
route() { "$router" "$work/router.socket" "$@"; }
on() { nsenter --net="/run/netns/$1" "${@:2}"; } # on HOST PROGRAM...: for example, on operator "$bin/lacre" ...
at() { on "$1" "$bin/lacre" "${@:2}" --network "$work/$1"; } # at ORGANISATION COMMAND...: for example, at institute status

# shape HOST [in|out] [delay=75ms] [loss=2%] [rate=64kbit] [queue=1s]: replaces the settings of both directions of a
# host's link, or of one. Without settings the link is perfect again. A packet crosses its sender's link and then its
# receiver's, so delay=75ms on two hosts gives them a round trip of 300 ms.
shape() {
  case ${2:-} in
  in | out) route shape "$@" ;;
  *) route shape "$1" in "${@:2}" && route shape "$1" out "${@:2}" ;;
  esac
}
blackhole() { route cut "$1" "$2"; } # blackhole FROM TO: drops packets in that direction; "all" is any host
mend() { route mend "$1" "$2"; }     # mend FROM TO: undoes the blackhole with the same arguments
bytes() { route bytes "$1" | awk '{print $1 + $2}'; } # bytes HOST: IP bytes sent and received so far
firewall() { # firewall HOST [RULE]: adds an nftables rule for packets from other hosts; without one, removes all rules
  if [ $# -eq 1 ]; then on "$1" nft flush ruleset; return; fi
  on "$1" nft "table ip drill { chain input { type filter hook input priority 0; iifname != lo ${*:2}; }; }"
}

# Processes

spawn() { # spawn NAME HOST PROGRAM...: runs a program in the background, with its output in NAME.log
  nsenter --net="/run/netns/$2" "${@:3}" >>"$work/$1.log" 2>&1 &
  process[$1]=$!
}
declare -A placed=([gateway-operator]=gateway) # node -> host, if that is not its organisation's
home() { # home NODE: its organisation's directory
  local dirs=("$work"/*/nodes/"$1")
  basename "${dirs[0]%/nodes/*}"
}
host_of() { echo "${placed[$1]:-$(home "$1")}"; }
start() { # start NODE [BINARIES]
  local -A program=([replica]=ledger [endorser]=compute [gateway]=ingest [approval]=approval)
  spawn "$1" "$(host_of "$1")" "${2:-$bin}/lacre-${program[${1%%-*}]}" -config "$work/$(home "$1")/nodes/$1/config.yaml"
}
stop() { # stop NAME [SIGNAL]: ends a node, meter or spawned program, and waits for it
  kill "-${2:-TERM}" "${process[$1]}" 2>/dev/null || true
  wait "${process[$1]}" 2>/dev/null || true
  unset "process[$1]"
}
crash() { stop "$1" KILL; }
admin() { # admin NODE PATH: gets a page, such as /readyz or /metrics, from the node's admin port
  local listen
  listen=$(awk '/^admin:/ {on = 1} on && $1 == "listen:" {print $2; exit}' "$work/$(home "$1")/nodes/$1/config.yaml")
  on "$(host_of "$1")" curl --silent --show-error --fail-with-body --noproxy '*' --max-time 30 "http://$listen$2"
}

# found_network founds the network, starts its nodes and approves the speed module. Before calling it, an incident may
# set ORDERING or evidence_key, shape the hosts, or change organisations, roles, nodes and placed.
found_network() {
  local o role host flags node
  for o in "${organisations[@]}"; do
    flags=()
    for role in ${roles[$o]}; do
      host=${placed[$role-$o]:-$o}
      [ -n "${ip[$host]:-}" ] || add_host "$host"
      flags+=("--${role/approval/approval-service}" "${ip[$host]}")
    done
    if [ "$o" = authority ] && [ -n "${evidence_key:-}" ]; then flags+=(--evidence-key "$evidence_key"); fi
    quietly lacre init "$o" --organisation "$o" "${flags[@]}"
  done
  agree "$bin/lacre"
  for o in "${organisations[@]}"; do quietly lacre init "$o" --network network --network-id "$id"; done
  mkdir founding
  cp operator/{network.json,trust,genesis} founding/
  for node in "${nodes[@]}"; do start "$node"; done
  quietly lacre network wait operator
  equip "$bin/lacre" --table none
  say "a $ORDERING network runs"
}
leader() { # leader ORGANISATION: the leading replica, as `lacre status` shows it there
  { at "$1" status || true; } | awk '$2 == "leader" && /^replica-/ {print $1; found = 1} END {exit !found}'
}

# Meters

# start_meter METER [FLAG...] runs `lacre meter simulate` on the host METER; the flags override two measurements a second.
# The first call registers the meter and gives it the founding trust bundle and addresses, in meters/METER.
# METER_BIN selects another build.
start_meter() {
  if [ ! -d "$work/meters/$1" ]; then
    [ -n "${ip[$1]:-}" ] || add_host "$1"
    if [ ! -d "$work/operator/meters/$1" ]; then
      quietly lacre meter keygen "$1" --network "$work/operator"
      quietly lacre meter register "$1" --network "$work/operator" --key "$work/inspection.pem" \
        --table none "${simulated[@]}"
    fi
    mkdir -p "$work/meters"
    cp -r "$work/founding" "$work/meters/$1"
  fi
  local flags=("${@:2}")
  [[ " ${flags[*]} " == *" --passes "* ]] || flags+=(--passes 100000)
  [[ " ${flags[*]} " == *" --every "* ]] || flags+=(--every 500ms)
  spawn "$1" "$1" "${METER_BIN:-$bin}/lacre" meter simulate "$1" --network "$work/meters/$1" \
    --dir "$work/operator/meters/$1" "${flags[@]}"
}
outbox() { echo "$work/operator/meters/$1/outbox"; }
counters() { # counters METER FOLDER...: the counters of the files in those folders of its outbox, in ascending order
  (cd "$(outbox "$1")" && ls "${@:2}") 2>/dev/null | sed -nE 's/^0*([0-9]+)\.(sample|receipt)$/\1/p' | sort -n || true
}
receipts() { counters "$1" receipts | wc -l; } # receipts METER: how many it has
has_receipt_after() { # has_receipt_after METER COUNTER
  local newest
  newest=$(counters "$1" receipts | tail -n 1)
  [ "${newest:-0}" -gt "$2" ] || { echo "$1 has no receipt after counter $2"; return 1; }
}
measures() { # measures METER...: waits until each has the receipt of a sample that it takes after this call
  local meter
  local -A newest
  for meter; do newest[$meter]=$(counters "$meter" queue receipts | tail -n 1); done
  for meter; do soon has_receipt_after "$meter" "${newest[$meter]:-0}"; done
}

# Results. `soon COMMAND...` (../soon.bash) retries a command and leaves its output in the file "said".

prints() { # prints PATTERN COMMAND...: the command's output matches an extended regular expression, whatever its status
  local output
  output=$("${@:2}" 2>&1) || true
  echo "$output"
  grep -Eq -- "$1" <<<"$output"
}
mark() { marked=${EPOCHREALTIME/[.,]/}; } # starts the stopwatch
elapsed() { # seconds since mark
  local tenths=$(((${EPOCHREALTIME/[.,]/} - marked) / 100000))
  echo "$((tenths / 10)).$((tenths % 10))"
}
record() { # record INCIDENT REPORTED-BY [SECONDS]: adds a row to the final table; by default the seconds since mark
  echo "| $1 | $2 | ${3:-$(elapsed)} |" | tee -a "$work/rows"
}

mkdir -p /run/netns
mount -t tmpfs hosts /run/netns # host names are private to this incident
"$router" "$work/router.socket" "$LACRE_SEED" &
soon test -S router.socket
for host in "${organisations[@]}" gateway desk; do add_host "$host"; done
