# The leader's host disappears without closing its connections. The other replicas elect a new leader.
found_network
start_meter north
measures north
soon leader authority
lost=$(home "$(cat said)")
witness=authority
if [ "$lost" = authority ]; then witness=institute; fi

say "the host $lost is cut off"
mark
blackhole all "$lost"
blackhole "$lost" all
measures north
seconds=$(elapsed)
soon prints "replica-$lost does not answer" at "$witness" status
record "the leader's host is lost" "\`status\`: replica-$lost does not answer" "$seconds"
soon prints 'this machine reaches none of the' at "$lost" status
[ "$(grep -cE '^  Do: |Remedy: ' said)" -eq 1 ] || fail "want one remedy on the host that is cut off: $(cat said)"

say "it returns"
mend all "$lost"
mend "$lost" all
soon prints 'Yes: 4 of 4' at "$witness" status
