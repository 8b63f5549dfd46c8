# A meter's link becomes slow and lossy, with a deep queue, and it measures more than the link can carry. Receipts are
# late, but the gateway must not be reported as dead.
found_network
start_meter north --every 200ms
measures north
shape north delay=300ms loss=3% rate=32kbit queue=8s
before=$(receipts north)
sleep "${SLOW:-20}"
soon has_receipt_after north "$((before + 5))"
prints '^pending +[1-9]' lacre meter outbox north --network operator
if grep 'stopped answering' north.log; then fail "a slow link raised an alarm"; fi
say "$(($(receipts north) - before)) receipts came over the slow link"
mark
shape north
measures north
record "a link of 32 kbit/s, 600 ms and 3 % loss is overloaded (timed from its end)" '`meter outbox`; no alarm'
