#!/usr/bin/env bash
# Counts the IP bytes of an idle meter behind deploy/haproxy.cfg, in front of `lacre dev`, and fails if they exceed the
# budget. Each TIMEOUT adds a meter behind a copy of the file with that timeout, which is only measured.
#
#   testbed/drills/haproxy-idle.sh BIN [TIMEOUT...]    # for example: bin 120s 50s
#
# It needs root, HAProxy, iproute2, nftables and jq. IDLE is how many seconds the traffic is counted. The default
# catches HAProxy's usual timeout; a figure for a month needs whole cycles of heartbeats and heads, such as IDLE=1100.
set -euo pipefail

[ $# -ge 1 ] || { echo "usage: $0 BIN [TIMEOUT...]" >&2; exit 2; }
if [ $$ -ne 1 ]; then # in private namespaces, the kernel removes all processes and counters when the script ends
  exec unshare --net --pid --kill-child "$0" "$@"
fi
unset LACRE_NETWORK LACRE_TRUST LACRE_STRICT
PATH=$PATH:/usr/sbin
config=$(realpath "$(dirname "$0")/../../deploy/haproxy.cfg")
lacre=$(realpath "$1")/lacre
timeouts=(shipped "${@:2}")
window=${IDLE:-110}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

ip link set dev lo up mtu 1500 gso_max_segs 1 # count the packets that an ordinary link carries
nft add table ip drill
nft add chain ip drill input '{ type filter hook input priority 0; }'
read -r network < <("$lacre" dev --ready --every 0 --json)
gateway=$(jq -r '.nodes[] | select(.id == "gateway") | .address' <<<"$network")
spki=$(jq -r '.nodes[] | select(.id == "gateway") | .spki' <<<"$network")
sleep 6 # a gateway that has just started cannot report the time, and a meter would ask again during the count

port=7000
for timeout in "${timeouts[@]}"; do
  port=$((port + 1))
  nft add counter ip drill "bytes-$timeout"
  nft add rule ip drill input tcp sport "$port" counter name "bytes-$timeout"
  nft add rule ip drill input tcp dport "$port" counter name "bytes-$timeout"

  file=$config
  if [ "$timeout" != shipped ]; then
    file=$timeout.cfg
    sed -E "s/(timeout (client|server)) .*/\1 $timeout/" "$config" >"$file"
  fi
  LACRE_LISTEN=127.0.0.1:$port LACRE_GATEWAY_1=$gateway LACRE_GATEWAY_2=$gateway haproxy -q -D -f "$file"
  "$lacre" meter keygen "idle-$timeout" >/dev/null
  "$lacre" meter register "idle-$timeout" --key .lacre/dev/keys/notified-body.pem &>/dev/null
  "$lacre" meter simulate "idle-$timeout" --passes 2 --every 24h --server "127.0.0.1:$port" --spki "$spki" >/dev/null &
done

sleep 25 # each meter delivers its first sample and becomes idle
nft reset counters >/dev/null
sleep "$window"
bytes() { nft --json list counter ip drill "bytes-$1" | jq '.nftables[1].counter.bytes'; }
for timeout in "${timeouts[@]}"; do
  used=$(bytes "$timeout")
  echo "timeout $timeout: $used IP bytes in $window s, or $((used * 30 * 86400 / window / 1000000)) MB in 30 days"
done

used=$(bytes shipped)
budget=$((30000000 * window / (30 * 86400) + 1000)) # a short window may hold a heartbeat
[ "$used" -le "$budget" ] || { echo "an idle meter used $used bytes, want at most $budget" >&2; exit 1; }

# Whatever the timeout, heartbeats arrive.
"$lacre" meter silence --silent "$((window + 20 < 200 ? window + 20 : 200))s" >report || true
grep -q '^my-meter .*silent' report || { cat report >&2; exit 1; } # this meter never runs
if grep '^idle-.*silent' report >&2; then exit 1; fi
