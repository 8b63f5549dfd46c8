# The gateway reaches meters and endorsers, but no replica.
found_network
start_meter north
measures north
for o in "${organisations[@]}"; do firewall "$o" ip saddr "${ip[gateway]}" tcp dport 7401 drop; done
soon prints 'No, because gateway-operator cannot reach replicas' at authority status
soon prints 'nothing is certified' admin gateway-operator /readyz
soon prints '^lacre_ingest_answering_replicas 0' admin gateway-operator /metrics

say "the firewalls are repaired"
mark
for o in "${organisations[@]}"; do firewall "$o"; done
measures north
record "the gateway is cut off from the replicas (timed from the repair)" \
  '`status`: "No"; its `/readyz`; `lacre_ingest_answering_replicas`'
soon prints 'Yes: 4 of 4' at authority status
