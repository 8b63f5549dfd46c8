# The steps of upgrade.sh. Sourcing it enters a new working directory. The script sets $old and $new to directories of
# binaries, and ${build[METER]} to that of each meter that measures throughout.

work=$(mktemp -d)
. "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../docs/tutorials/processes.sh"
say() { printf '\n== %s (%d s)\n' "$*" "$SECONDS"; }
fail() { echo "$*" >&2; exit 1; }

finish() {
  status=$?
  trap - EXIT ERR
  kill_all 2>/dev/null
  if [ "$status" -eq 0 ]; then
    rm -rf "$work"
    echo "all checks passed, $SECONDS s"
  else
    echo "FAILED (exit $status); everything is kept in $work" >&2
    tell_logs
  fi
  exit "$status"
}
trap 'echo "line $LINENO: $BASH_COMMAND" >&2' ERR
trap finish EXIT
cd "$work"
export XDG_CACHE_HOME=$work/cache

home() { cut -d- -f2 <<<"$1"; } # also of replica-institute-2
ends() {                        # ends NODE CODE: waits for the process, and expects that exit code
  local code=0
  wait "${process[$1]}" || code=$?
  unset "process[$1]"
  [ "$code" -eq "$2" ] || fail "$1 ended with exit code $code, want $2"
}
stop() { kill -TERM "${process[$1]}" && ends "$1" 0; }
switch() { # switch BINARIES NODE...: restarts one node after the other with these binaries
  local node
  for node in "${@:2}"; do
    stop "$node"
    start "$node" "$1"
    quietly "$new/lacre" network wait operator "$node"
  done
}
receipts() { (find "operator/meters/$1/outbox/receipts" -name '*.receipt' 2>/dev/null || true) | wc -l; }
drive() { # drive INTERVAL METER...: starts the meters
  local meter
  for meter in "${@:2}"; do
    "${build[$meter]}/lacre" meter simulate "$meter" --network operator --passes 100000 --every "$1" \
      >>"$meter.log" 2>&1 &
    process[$meter]=$!
  done
}
measures() { # all meters get receipts for vehicles that pass from now on
  local meter counts=
  for meter in "${!build[@]}"; do
    soon --while "${process[$meter]}" exceeds $(($(receipts "$meter") + 4)) receipts "$meter"
    counts+=", $meter $(receipts "$meter")"
  done
  echo "$*; receipts:${counts#,}"
}
change() { # change NAME FLAGS...: the next configuration, signed by three organisations and the keys in $also
  local name=$1 keys=() key
  for key in authority/keys/authority.pem institute/keys/institute.pem operator/keys/operator.pem ${also:-}; do
    keys+=(--key "$key")
  done
  quietly "$new/lacre" network change draft --network operator "${@:2}" --out "$name.json"
  quietly "$new/lacre" statement sign "$name.json" "${keys[@]}" --out "$name.dsse" \
    --digest "$("$new/lacre" statement show "$name.json" --digest)"
  # A replica that the change removes may end before it answers; submitting again is safe.
  soon "$new/lacre" statement submit "$name.dsse" --network operator
}
replace_replica() { # replaces replica-institute
  successor=replica-institute-2
  keys=institute/nodes/$successor
  port; raft=$port; port
  quietly "$new/lacre" node new institute --key institute/keys/institute.pem \
    --replica "$successor=127.0.0.1:$port,$raft"
  port
  sed -i "/^admin:/,/listen:/s/listen:.*/listen: 127.0.0.1:$port/" "$keys/config.yaml"
  for o in "${organisations[@]}"; do quietly "$new/lacre" network learn "$keys/$successor.member" --network "$o"; done
  for node in "${nodes[@]}"; do kill -HUP "${process[$node]}"; done
  quietly "$new/lacre" node register "$keys/$successor.member" --key institute/keys/institute.pem --network institute
  quietly "$new/lacre" ledger join "$keys/config.yaml" --network-id "$id"
  start "$successor" "$new"
  also="$keys/cosigner.pem $keys/log.pem" change swap --add-replica "$keys/$successor.member" \
    --remove-replica replica-institute
  ends replica-institute 6
  quietly "$new/lacre" network wait operator "$successor" --timeout 5m
}
nothing_lost() { # stops the meters, requires a receipt for each sample, and audits the ledger
  for meter in "${!build[@]}"; do
    kill -TERM "${process[$meter]}"
    wait "${process[$meter]}" || true
    unset "process[$meter]"
    quietly "${build[$meter]}/lacre" meter simulate "$meter" --network operator --passes 1 # and what was pending
    files=("operator/meters/$meter/outbox/receipts/"*.receipt)
    newest=$((10#$(basename "${files[-1]}" .receipt)))
    [ "${#files[@]}" -eq "$newest" ] || fail "$meter has ${#files[@]} receipts for $newest samples"
    if ls "operator/meters/$meter/outbox/refused/"*.sample 2>/dev/null; then fail "samples of $meter were refused"; fi
    for file in "operator/meters/$meter/outbox/receipts/"*0.receipt "${files[-1]}"; do # one in ten
      quietly "$old/lacre" receipt verify "$file" --trust verifier/trust
    done
    echo "$meter: $newest samples, each with its receipt"
  done
  quietly "$new/lacre" audit --network authority --cross-check budgeted
  tail -n 1 said
}
