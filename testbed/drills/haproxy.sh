#!/usr/bin/env bash
# Runs meters through deploy/haproxy.cfg while a gateway freezes, loses its replicas or has no address, and checks the
# balancer's user and the errors behind proxies that terminate TLS. It needs root, HAProxy, iproute2, jq and Python.
#
#   testbed/drills/haproxy.sh BIN
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 BIN" >&2; exit 2; }
if [ $$ -ne 1 ]; then # in private namespaces, the script can have its own name server
  exec unshare --net --mount --pid --mount-proc --kill-child "$0" "$@"
fi
ip link set dev lo up
repository=$(realpath "$(dirname "$0")/../..")
. "$repository/docs/tutorials/processes.sh" # port, process, kill_all, tell_logs, quietly, soon
PATH=$PATH:/usr/sbin
lacre=$(realpath "$1")/lacre
shipped=$repository/deploy/haproxy.cfg
work=$(mktemp -d)
finish() {
  local status=$?
  kill_all
  [ "$status" -eq 0 ] || tell_logs
  rm -rf "$work"
}
trap finish EXIT
cd "$work"
say() { printf '== %s (%d s)\n' "$*" "$SECONDS"; }
echo 'nameserver 127.0.0.1' >resolv.conf
echo '127.0.0.1 localhost listed.example' >hosts
for file in resolv.conf hosts; do mount --bind "$file" "/etc/$file"; done

"$lacre" dev --ready --every 0 --json >network.json 2>dev.log &
process[dev]=$!
soon --while "${process[dev]}" grep -q '"nodes"' network.json
gateway=$(jq -r '.nodes[] | select(.id == "gateway") | .address' network.json)
spki=$(jq -r '.nodes[] | select(.id == "gateway") | .spki' network.json)
measure() { "$lacre" meter simulate my-meter --passes 2 --spki "$spki" --server "$@"; } # measure ADDRESS [FLAG...]

declare -A address # proxy -> where it listens
first='' second='' # the gateways of the next balancer
run_haproxy() { # run_haproxy NAME FILE [PREFIX...]: the prefix is a command, such as env, that starts HAProxy
  port
  address[$1]=127.0.0.1:$port
  "${@:3}" env LACRE_LISTEN="${address[$1]}" LACRE_GATEWAY_1="$first" LACRE_GATEWAY_2="$second" \
    "$(command -v haproxy)" -db -f "$2" >"$1.log" 2>&1 &
  process[$1]=$!
  soon --while "${process[$1]}" bash -c "exec 3<>/dev/tcp/127.0.0.1/$port"
}
stop() { # stop NAME
  kill -TERM "${process[$1]}"
  wait "${process[$1]}" || true
  unset "process[$1]"
}
reports() { # reports BALANCER SERVER STATE: the newest change that the balancer logged for the server
  grep -E "Server $2 is (UP|DOWN)" "$1.log" | tail -n 1 | grep -F "is $3"
}
# proxy NAME MODE [BIND_OPTIONS SERVER_OPTIONS]: runs a proxy in front of $behind, by default the gateway.
proxy() {
  cat >"$1.cfg" <<END
listen $1
    mode $2
    timeout connect 5s
    timeout client 1m
    timeout server 1m
    bind "\${LACRE_LISTEN}" ${3:-}
    server behind ${behind:-$gateway} ${4:-}
END
  run_haproxy "$1" "$1.cfg"
}

# The network has one gateway. Two relays give it two addresses that can fail separately.
proxy first tcp
proxy second tcp
first=${address[first]} second=${address[second]}
run_haproxy balancer "$shipped"
quietly measure "${address[balancer]}"
say "a meter gets receipts through the balancer"

kill -STOP "${process[first]}"
soon reports balancer gateways/gateway-1 DOWN
quietly measure "${address[balancer]}"
if grep 'gateways/gateway-2 is DOWN' balancer.log >&2; then exit 1; fi
say "the balancer avoids a frozen gateway"

kill -CONT "${process[first]}"
soon reports balancer gateways/gateway-1 UP
stop second
for _ in 1 2; do quietly measure "${address[balancer]}"; done # the balancer takes the gateways in turn
say "the balancer avoids a stopped gateway"
stop balancer

# fails_with TEXT COMMAND...: the command fails, and its error contains the text.
fails_with() {
  if "${@:2}" >said 2>&1 || ! tr -s '\n ' ' ' <said | grep -qF "$1"; then
    printf '%s must fail with "%s", but printed:\n' "${*:2}" "$1" >&2
    cat said >&2
    return 1
  fi
}

# A copy of the gateway reaches the replicas through relays, so that it can be cut off from them.
nodes_dir=.lacre/dev/nodes
cp -a "$nodes_dir/gateway" "$nodes_dir/copy"
port
first=127.0.0.1:$port
edits=(-e 's|nodes/gateway/|nodes/copy/|' -e "s/listen: $gateway/listen: $first/" -e t -e 's/listen: .*/listen: ""/')
uplinks=()
for replica in $(jq -r '.nodes[] | select(.id | startswith("replica")) | .address' network.json); do
  name=uplink-${replica##*:}
  behind=$replica proxy "$name" tcp
  edits+=(-e "s/$replica/${address[$name]}/")
  uplinks+=("${process[$name]}")
done
sed -i "${edits[@]}" "$nodes_dir/copy/config.yaml"
"$lacre-ingest" -config "$nodes_dir/copy/config.yaml" >copy.log 2>&1 &
process[copy]=$!
soon --while "${process[copy]}" measure "$first" --timeout 20s

# The other gateway is frozen at first, so the meter "running" connects to the copy.
second=${address[first]}
kill -STOP "${process[first]}"
run_haproxy choosing "$shipped"
soon reports choosing gateways/gateway-2 DOWN
quietly "$lacre" meter keygen running
quietly "$lacre" meter register running --key .lacre/dev/keys/notified-body.pem
"$lacre" meter simulate running --passes 10000 --every 1s --spki "$spki" --server "${address[choosing]}" \
  --timeout 20m >running.log 2>&1 &
process[running]=$!
receipts() { find .lacre/dev/meters/running/outbox/receipts -name '*.receipt' | wc -l; }
soon exceeds 0 receipts

kill -STOP "${uplinks[@]}"
soon reports choosing gateways/gateway-1 DOWN
reports choosing gateways/gateway-1 DOWN | grep -qF 'the gateway is not ready'
say "a gateway that reaches no replica reports bad health"
fails_with "no replica reports" measure "${address[choosing]}" --timeout 10s
say "a meter still connects if no gateway is healthy"

before=$(receipts)
kill -CONT "${process[first]}"
soon reports choosing gateways/gateway-2 UP
for _ in 1 2; do quietly measure "${address[choosing]}" --timeout 50s; done # too short for a meter to reconnect
say "the balancer prefers the healthy gateway"
soon exceeds "$before" receipts
say "a connected meter moves to the healthy gateway"

kill -CONT "${uplinks[@]}"
soon reports choosing gateways/gateway-1 UP
stop first
quietly measure "${address[choosing]}"
say "the gateway's health is good again once it reaches the replicas"
for name in running choosing copy; do stop "$name"; done

first=late.example:${gateway##*:} second=unknown.example:7421
run_haproxy early "$shipped"
python3 "$repository/testbed/drills/nameserver.py" late.example >nameserver.log 2>&1 &
process[nameserver]=$!
soon measure "${address[early]}" --timeout 10s
say "the balancer starts before a gateway's name resolves, and finds the gateway later"
stop early

first=listed.example:${gateway##*:}
run_haproxy listed "$shipped"
soon grep 'gateways/gateway-1-dns is going DOWN' listed.log
quietly measure "${address[listed]}"
if grep -E 'gateways/gateway-1 is.* DOWN' listed.log >&2; then exit 1; fi
say "a name that is only in /etc/hosts keeps working"
stop listed

# runs_as UID:GID PREFIX...: a balancer that the prefix starts has this user and group, and works.
runs_as() {
  run_haproxy user public.cfg "${@:2}"
  quietly measure "${address[user]}"
  local ids
  ids=$(awk '/^[UG]id:/ {printf "%s%s", separator, $3; separator = ":"}' "/proc/${process[user]}/status")
  [ "$ids" = "$1" ] || { echo "after \"${*:2}\", the balancer runs as $ids, want $1" >&2; return 1; }
  stop user
}
chmod 0711 .
install -m 0644 "$shipped" public.cfg
unprivileged=(setpriv --reuid 4242 --regid 4242 --clear-groups)
runs_as 65534:65534 env -i # a system unit
runs_as 65534:65534 env -i USER=root HOME=/home/ana # sudo
runs_as 65534:65534 env -i USER=ana HOME=/root # su
runs_as 4243:4244 env -i LACRE_UID=4243 LACRE_GID=4244
runs_as 4242:4242 "${unprivileged[@]}" env -i USER=ana HOME=/home/ana
runs_as 4242:4242 "${unprivileged[@]}" env -i HOME=/ # a container
runs_as 4242:4242 "${unprivileged[@]}" env -i LACRE_UID=0 LACRE_GID=0
say "the balancer gives up root, and starts without it"

cat "$nodes_dir"/gateway/tls.{crt,pem} >gateway.pem
cat "$nodes_dir"/gateway/tls-p256.{crt,pem} >unregistered.pem
cat "$nodes_dir"/approval/tls.{crt,pem} >other.pem
upstream='ssl verify none alpn h2'
proxy other-key http 'ssl crt other.pem alpn h2' "$upstream"
proxy no-alpn tcp 'ssl crt gateway.pem' "$upstream"
proxy no-certificate http 'ssl crt gateway.pem alpn h2' "$upstream"
proxy own-certificate tcp 'ssl crt gateway.pem alpn h2' "$upstream crt unregistered.pem"
for name in other-key no-alpn; do
  fails_with 'a proxy that terminates TLS' measure "${address[$name]}" --timeout 5s
done
# These words come from the gateway, so released meters show them too.
for name in no-certificate own-certificate; do
  fails_with "(a proxy that terminates TLS would hide the caller's own key)" measure "${address[$name]}" --timeout 5s
done
say "errors name a proxy that terminates TLS"
