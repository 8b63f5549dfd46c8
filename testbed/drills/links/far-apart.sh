# Every round trip takes 300 ms, and 2 % of the packets are lost, from the first start on. The leader is killed, and
# later returns and catches up.
for host in "${organisations[@]}" gateway; do shape "$host" delay=75ms loss=1%; done
found_network
add_host north
shape north delay=75ms loss=1%
start_meter north
measures north

soon leader authority
killed=$(cat said)
witness=authority
if [ "$killed" = replica-authority ]; then witness=institute; fi
say "$killed is killed"
mark
crash "$killed"
measures north
seconds=$(elapsed)
soon prints "$killed does not answer" at "$witness" status
record "the leader is killed, at 300 ms and 2 % loss" "\`status\`: $killed does not answer" "$seconds"

say "it returns"
start "$killed"
soon prints 'Yes: 4 of 4' at "$witness" status

# Without a second replica, a receipt needs the vote and the cosignature of the one that returned.
other=replica-university
if [ "$killed" = "$other" ]; then other=replica-operator; fi
say "$other is killed"
crash "$other"
measures north
