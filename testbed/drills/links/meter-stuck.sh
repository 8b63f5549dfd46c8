# A meter signs with a key that is not registered, so it is connected and delivers nothing. Another meter is connected
# and has nothing to measure.
found_network
start_meter north
measures north

say "the meter's sensor unit is exchanged without a registration"
stop north INT
mv operator/meters/north/key.pem registered.pem
quietly lacre key new operator/meters/north/key.pem
# A meter that reaches a gateway at its start refuses to sign with this key, so it starts during an outage.
stop gateway-operator
echo 'stuck_after: 5s' >>operator/nodes/gateway-operator/config.yaml
next=$(($(counters north queue receipts | tail -n 1) + 1))
start_meter north
soon prints "^$next\$" counters north queue
start gateway-operator
start_meter idle --every 1h
soon has_receipt_after idle 0
soon prints 'gateway-operator gets nothing new from 1 of its 2 connected meters' at authority status
grep -q 'Yes: 4 of 4' said || fail "a single meter changes the answer: $(cat said)"
soon prints '^lacre_ingest_stuck_meters 1$' admin gateway-operator /metrics
soon grep -q 'are not delivering samples.*"first":"north"' gateway-operator.log

say "the registered unit is put back"
stop north INT
mv registered.pem operator/meters/north/key.pem
mark
start_meter north
measures north
record "a connected meter delivers nothing (timed from the repair)" \
  '`status`: a warning; `lacre_ingest_stuck_meters`; the log of the gateway'
soon prints '^lacre_ingest_stuck_meters 0$' admin gateway-operator /metrics
soon prints 'Yes: 4 of 4' at authority status
