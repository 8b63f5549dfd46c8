# A meter on a slow link has a picture to upload, and keeps measuring. It is killed whenever it has sent 60 % of the
# picture's size, so only an upload that resumes can finish. PICTURE is the size in bytes, RATES the links to try.
size=${PICTURE:-80000} pictures=0
evidence_key=$(lacre evidence key evidence.pem)
found_network
head -c "$size" /dev/urandom >picture.jpg

sent() { route bytes "$1" | awk '{print $1}'; }
pending() { ls "$(outbox "$1")/evidence" 2>/dev/null | grep -qv part; }
oldest() { # oldest METER COUNTER: for how many tenths of a second the oldest sample after COUNTER has waited
  { find "$(outbox "$1")/queue" -name '*.sample' -printf '%f %T@\n' 2>/dev/null || true; } |
    awk -v now="${EPOCHREALTIME/,/.}" -v after="$2" \
      '$1 + 0 > after && now - $2 > age {age = now - $2} END {print int(age * 10)}'
}

for rate in ${RATES:-64kbit 32kbit}; do
  meter=at-$rate
  start_meter "$meter" --passes 2 --every 24h
  soon has_receipt_after "$meter" 0
  stop "$meter"
  firewall "$meter" meta l4proto tcp drop # so that none of the picture is sent yet
  start_meter "$meter" --passes 2 --every 24h --evidence picture.jpg --evidence-key "$evidence_key"
  soon prints . counters "$meter" queue
  prints '^evidence +1 piece,' lacre meter outbox "$meter" --network operator
  crash "$meter"
  firewall "$meter"
  shape "$meter" delay=50ms loss=1% rate="$rate" queue=10s
  mark
  runs=0 worst=0
  while pending "$meter"; do
    [ $((runs += 1)) -le 20 ] || fail "the picture does not arrive at $rate"
    first=$(($(counters "$meter" queue receipts | tail -n 1) + 1)) # this sample also waits for the new connection
    limit=$(($(sent "$meter") + size * 6 / 10)) end=$((SECONDS + 900))
    start_meter "$meter" --every 3s
    while pending "$meter" && [ "$(sent "$meter")" -lt "$limit" ]; do
      [ "$SECONDS" -lt "$end" ] || fail "$meter sends too little"
      age=$(oldest "$meter" "$first")
      worst=$((age > worst ? age : worst))
      sleep 0.3
    done
    crash "$meter"
  done
  took=$(elapsed) certified=$(receipts "$meter")
  [ "$certified" -gt 1 ] || fail "no measurement went ahead of the picture"
  [ "$worst" -le 600 ] || fail "a sample waited $((worst / 10)) s behind the picture"
  [ -z "$(ls "$(outbox "$meter")/evidence-refused")" ] || fail "the picture was refused"
  record "$size bytes of picture at $rate arrive in $took s, over $runs runs of the meter and beside $certified \
measurements (longest wait for a receipt)" '`meter outbox`: "evidence 1 piece"' "$((worst / 10)).$((worst % 10))"
  stored=$(find operator/nodes/gateway-operator/evidence -type f -size "+${size}c" | wc -l)
  [ "$stored" -eq $((pictures += 1)) ] || fail "the gateway has $stored pictures, want $pictures"
done
