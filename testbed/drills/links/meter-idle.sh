# A meter measures once and then nothing. IDLE is how many seconds its traffic is counted. The default catches polling
# and keepalives; a figure for a month needs whole cycles of heartbeats and heads, such as IDLE=1100.
found_network
start_meter north --passes 2 --every 24h
soon has_receipt_after north 0
is_quiet() { # for longer than a meter that polls would be
  local before
  before=$(bytes north)
  sleep 7
  [ "$(bytes north)" -eq "$before" ]
}
soon is_quiet

window=${IDLE:-16}
before=$(bytes north)
sleep "$window"
used=$(($(bytes north) - before))
say "$used IP bytes in $window s, which is $((used * 30 * 86400 / window / 1000)) kB in 30 days"
budget=$((30000000 * window / (30 * 86400) + 1000)) # a short window may hold a heartbeat
[ "$used" -le "$budget" ] || fail "an idle meter used $used bytes, want at most $budget"
prints 'next counter 2, running' lacre meter outbox north --network operator
record "a meter is idle: $used bytes in $window s" "nothing to report" -
