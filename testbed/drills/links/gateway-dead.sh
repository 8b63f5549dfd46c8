# A second gateway is registered after the meter has started. Then each gateway in turn dies without closing its
# connections.
found_network
add_host north
shape north delay=25ms
start_meter north
measures north

add_host second
placed[gateway-second]=second
quietly lacre node new operator --key operator/keys/operator.pem --gateway "gateway-second=${ip[second]}"
quietly lacre node register operator/nodes/gateway-second/gateway-second.member --key operator/keys/operator.pem \
  --network operator
start gateway-second
quietly lacre network wait operator gateway-second
quietly lacre network learn --network operator
mark
kill -HUP "${process[gateway-operator]}"
soon grep -q "${ip[second]}" "$(outbox north)/network.json"
say "the meter learnt the new gateway in $(elapsed) s"

alarms() { grep -c "gateway ${ip[$1]}:[0-9]* stopped answering" north.log || true; }
alarmed() { [ "$(alarms "$1")" -gt "$2" ]; }
dies() { # dies HOST INCIDENT COMMAND...
  local before noticed
  before=$(alarms "$1")
  mark
  "${@:3}"
  soon alarmed "$1" "$before"
  noticed=$(elapsed)
  measures north
  record "$2" "the meter after $noticed s: \"gateway stopped answering\""
}
dies gateway "the gateway is blackholed; the meter moves to one registered later" blackhole all gateway

mark
stop north
start_meter north
measures north
record "the meter restarts, and its only configured gateway is still blackholed" 'the meter: "cannot be reached"'
prints 'cannot be reached' cat north.log >/dev/null

mend all gateway
soon admin gateway-operator /readyz
dies second "the gateway's process freezes" kill -STOP "${process[gateway-second]}"
