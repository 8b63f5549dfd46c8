#!/usr/bin/env bash
# Runs meters through deploy/haproxy.cfg while a gateway freezes, and checks the errors behind proxies that terminate
# TLS. It needs HAProxy and jq.
#
#   testbed/drills/haproxy.sh BIN
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 BIN" >&2; exit 2; }
repository=$(realpath "$(dirname "$0")/../..")
. "$repository/docs/tutorials/processes.sh" # port, process, kill_all, tell_logs, quietly, soon
PATH=$PATH:/usr/sbin
lacre=$(realpath "$1")/lacre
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

"$lacre" dev --ready --every 0 --json >network.json 2>dev.log &
process[dev]=$!
soon --while "${process[dev]}" grep -q '"nodes"' network.json
gateway=$(jq -r '.nodes[] | select(.id == "gateway") | .address' network.json)
spki=$(jq -r '.nodes[] | select(.id == "gateway") | .spki' network.json)
measure() { "$lacre" meter simulate my-meter --passes 2 --spki "$spki" --server "$@"; } # measure ADDRESS [FLAG...]

declare -A address # proxy -> where it listens
run_haproxy() { # run_haproxy NAME FILE
  port
  address[$1]=127.0.0.1:$port
  LACRE_LISTEN=${address[$1]} haproxy -db -f "$2" >"$1.log" 2>&1 &
  process[$1]=$!
  soon --while "${process[$1]}" bash -c "exec 3<>/dev/tcp/127.0.0.1/$port"
}
proxy() { # proxy NAME MODE [BIND_OPTIONS SERVER_OPTIONS]: runs a proxy in front of the gateway
  cat >"$1.cfg" <<END
listen $1
    mode $2
    timeout connect 5s
    timeout client 1m
    timeout server 1m
    bind "\${LACRE_LISTEN}" ${3:-}
    server gateway $gateway ${4:-}
END
  run_haproxy "$1" "$1.cfg"
}

# The network has one gateway. Two relays give it two addresses that can fail separately.
proxy first tcp
proxy second tcp
export LACRE_GATEWAY_1=${address[first]} LACRE_GATEWAY_2=${address[second]}
run_haproxy balancer "$repository/deploy/haproxy.cfg"
quietly measure "${address[balancer]}"
say "a meter gets receipts through the balancer"

kill -STOP "${process[first]}"
soon grep 'gateways/gateway-1 is DOWN' balancer.log
quietly measure "${address[balancer]}"
if grep 'gateways/gateway-2 is DOWN' balancer.log >&2; then exit 1; fi
say "the balancer avoids a frozen gateway"

kill -CONT "${process[first]}"
soon grep 'gateways/gateway-1 is UP' balancer.log
kill -TERM "${process[second]}"
wait "${process[second]}" || true
unset 'process[second]'
for _ in 1 2; do quietly measure "${address[balancer]}"; done # the balancer takes the gateways in turn
say "the balancer avoids a stopped gateway"

# blames_proxy TEXT COMMAND...: the command fails, and its error contains the text.
blames_proxy() {
  if "${@:2}" >said 2>&1 || ! tr -s '\n ' ' ' <said | grep -qF "$1"; then
    printf '%s must fail with "%s", but printed:\n' "${*:2}" "$1" >&2
    cat said >&2
    return 1
  fi
}
nodes_dir=.lacre/dev/nodes
cat "$nodes_dir"/gateway/tls.{crt,pem} >gateway.pem
cat "$nodes_dir"/gateway/tls-p256.{crt,pem} >unregistered.pem
cat "$nodes_dir"/approval/tls.{crt,pem} >other.pem
upstream='ssl verify none alpn h2'
proxy other-key http 'ssl crt other.pem alpn h2' "$upstream"
proxy no-alpn tcp 'ssl crt gateway.pem' "$upstream"
proxy no-certificate http 'ssl crt gateway.pem alpn h2' "$upstream"
proxy own-certificate tcp 'ssl crt gateway.pem alpn h2' "$upstream crt unregistered.pem"
for name in other-key no-alpn; do
  blames_proxy 'a proxy that terminates TLS' measure "${address[$name]}" --timeout 5s
done
# These words come from the gateway, so released meters show them too.
for name in no-certificate own-certificate; do
  blames_proxy "(a proxy that terminates TLS would hide the caller's own key)" measure "${address[$name]}" --timeout 5s
done
say "errors name a proxy that terminates TLS"
