# shellcheck shell=bash disable=SC2154 # library.bash sets the variables
# One sample needs well over a minute on a slow link. The meter gets no receipt for that long, but must not reconnect,
# because it would then send the sample from its beginning for ever.
found_network
start_meter north --passes 1
soon has_receipt_after north 0
stop north

rows=45000 # of two random 16-bit values, which do not compress
awk -v rows="$rows" 'BEGIN {
  print "loop 1,loop 2"
  while (rows--) printf "%d,%d\n", rand() * 65000 - 32500, rand() * 65000 - 32500
}' >large.csv
shape north delay=100ms rate=16kbit queue=2s
sessions() { admin gateway-operator /metrics | awk '/^grpc_server_started_total.*SubmitStream/ {print $2}'; }
before=$(sessions)
mark
quietly on north "$bin/lacre" meter send north --network meters/north --dir operator/meters/north \
  --recording large.csv --rate 1000 --scale 1 --timeout 10m --strict=false # the module refuses noise
has_receipt_after north 1
opened=$(($(sessions) - before))
[ "$opened" -eq 1 ] || fail "the meter opened $opened sessions, want 1"
record "one sample of $((rows * 4)) bytes crosses a link of 16 kbit/s (time to its receipt)" "nothing; it is no fault"
