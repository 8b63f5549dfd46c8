# Source this file to run four organisations' nodes as nine processes on loopback ports. founding.sh
# and the scripts in testbed/drills share it. LACRE_PORTS may list 22 free ports; otherwise it finds free ones.

. "$(dirname "${BASH_SOURCE[0]}")/../../testbed/drills/soon.bash"

organisations=(authority institute operator university)
declare -A roles=([authority]="replica approval" [institute]="replica endorser" [operator]="replica endorser gateway" [university]="replica endorser")
nodes=(replica-authority replica-institute replica-operator replica-university
  endorser-institute endorser-operator endorser-university gateway-operator approval-authority)
home() { echo "${1##*-}"; } # a node's organisation, and the organisation's directory

# Ports are chosen below the ephemeral range. A port is free if no socket uses it or the port two above it, where an
# admin server may listen. Ports are not probed, because they could belong to an unrelated program.
read -r -a ports <<<"${LACRE_PORTS:-}"
next=0
free() { # free PORT
  ! grep -qsE "^ *[0-9]+: [0-9A-F]+:($(printf '%04X|%04X' "$1" $(($1 + 2)))) " /proc/net/tcp /proc/net/tcp6
}
port() { # sets $port to the next one
  while [ "${#ports[@]}" -le "$next" ]; do
    port=$((20000 + RANDOM % 3000 * 4))
    if [[ " ${ports[*]} " != *" $port "* ]] && free "$port"; then ports+=("$port"); fi
  done
  port=${ports[$next]}
  next=$((next + 1))
}

declare -A process # node -> process id: only what was started here
start() { # start NODE BINARIES: runs the node's program with its configuration file
  case $1 in
  replica-*) program=lacre-ledger ;;
  endorser-*) program=lacre-compute ;;
  gateway-*) program=lacre-ingest ;;
  approval-*) program=lacre-approval ;;
  esac
  "$2/$program" -config "$(home "$1")/nodes/$1/config.yaml" >>"$1.log" 2>&1 &
  process[$1]=$!
}
kill_all() { # stops all remaining processes at the end
  for node in "${!process[@]}"; do kill -KILL "${process[$node]}" 2>/dev/null || true; done
  wait 2>/dev/null
}
tell_logs() { # why: the last lines of every node's log
  for log in "$work"/*.log; do
    if [ -s "$log" ]; then
      echo "--- $log" >&2
      tail -n 5 "$log" >&2
    fi
  done
}

quietly() { "$@" >said 2>&1 || { cat said >&2; return 1; }; }

agree() { # agree LACRE FLAGS...: all sign a draft of their member files with the flags; writes network/, sets $id, $pin
  local o
  quietly "$1" key new maker.pem
  quietly "$1" key new inspection.pem
  quietly "$1" network draft ./*/*.member --name roads.example ${ORDERING:+--ordering "$ORDERING"} \
    --notified-body "inspection=$(awk '/^public key/ {print $3}' said)" "${@:2}" --out draft
  id=$(awk '$1 == "id" {print $2}' said)
  for o in "${organisations[@]}"; do
    quietly "$1" network sign draft --key "$o/keys/$o.pem" --member "$o/$o.member" --digest "$id" --out "$o.sig"
  done
  quietly "$1" network assemble draft ./*.sig --out network
  pin=$(awk '$1 == "trust" {print $3}' said)
}
declare -A address # ROLE-ORGANISATION -> host:port[,raft port]
found() { # found LACRE FLAGS...: the four found a network, in the current directory; sets $id and $pin
  local o role flags admin node
  for o in "${organisations[@]}"; do
    flags=()
    for role in ${roles[$o]}; do
      port
      address[$role-$o]=127.0.0.1:$port
      flags+=("--${role/approval/approval-service}" "127.0.0.1:$port")
      if [ "$role" = replica ]; then
        port
        flags[-1]+=,$port
      fi
    done
    quietly "$1" init "$o" --organisation "$o" "${flags[@]}"
  done
  agree "$@"
  for o in "${organisations[@]}"; do
    admin=()
    for node in "${nodes[@]}"; do
      if [ "$(home "$node")" = "$o" ]; then
        port
        admin+=(--admin "$node=127.0.0.1:$port")
      fi
    done
    quietly "$1" init "$o" --network network --network-id "$id" "${admin[@]}"
  done
}
simulated=(--rate 1000 --channels 2 --spacing 2000 --parameter channel_delay=0) # the facts about a simulated speed meter

# equip LACRE [FLAG...] approves and installs the algorithm on a running network, and registers the meter north with
# the flags.
equip() {
  quietly "$1" module test --out report.json
  quietly "$1" approval draft --network authority --notified-body inspection --manufacturer Maker --manufacturer-key maker.pem --test-report report.json \
    --require 2 --of institute --of operator --of university --out approval.json
  quietly "$1" statement sign approval.json --key inspection.pem --digest "$("$1" statement show approval.json --digest)" --out half.dsse
  quietly "$1" statement sign half.dsse --key maker.pem --digest "$("$1" statement show half.dsse --digest)" --out approval.dsse
  quietly "$1" statement submit approval.dsse --network authority
  quietly "$1" module install speed --network operator
  quietly "$1" meter keygen north --network operator
  quietly "$1" meter register north --network operator --key inspection.pem "${simulated[@]}" "${@:2}"
}
