# A firewall drops the packets that arrive at one replica, which keeps sending cosignatures. Then another replica stops.
found_network

say "the ordering port of an idle replica is shut"
firewall university tcp dport 7402 drop
soon prints '3 of 4 replicas are signing.*replica-university answers but does not take part' at authority status
soon prints 'cannot take part in ordering' admin replica-university /readyz
soon prints '^lacre_ledger_takes_part.*replica-university"} 0' admin replica-authority /metrics
quietly admin replica-authority /readyz
if lacre network wait authority replica-university --timeout 1s >said 2>&1; then fail "$(cat said)"; fi

say "its other port too"
start_meter north
measures north
mark
firewall university tcp dport 7401 drop
measures north
seconds=$(elapsed)
soon prints '3 of 4 replicas are signing.*replica-university does not answer' at authority status
soon prints 'nothing is certified' admin replica-university /readyz
record "inbound packets to one replica are dropped" \
  '`status`: "Yes, but", 3 of 4; its `/readyz`; `lacre_ledger_takes_part`' "$seconds"

say "one more replica stops"
stop replica-institute
soon prints 'nothing is certified' admin replica-authority /readyz
soon prints '^lacre_ledger_stands_still 1' admin replica-operator /metrics
prints 'No, because 2 of 4 replicas are signing' at authority status >said || fail "$(cat said)"
soon prints 'nothing is certified' admin gateway-operator /readyz
mark
start replica-institute
measures north
record "then one more replica stops (timed from its start)" '`status`: "No"; `/readyz` of replicas and gateway'

say "the firewall is repaired"
firewall university
quietly lacre network wait authority
soon prints 'Yes: 4 of 4' at authority status
