# Two organisations lose their machines permanently. Root keys recover the ledger, running meters follow with only the
# founding trust bundle, and new machines bring the network back to four replicas. The commands are read from
# docs/operate/incidents.md#recovery-by-root-keys.
survivors=(institute operator)
lost=(authority university)
found_network
start_meter north
start_meter south
for o in "${organisations[@]}"; do # the files of "lacre key backup", without its slow encryption
  mkdir -p "media/$o" "at/$o" shared
  cp -a "$o"/{keys,ca,"$o.member",genesis,trust,network.json} "media/$o"
done
measures north south

# The page's commands run in at/ORGANISATION, with its directory for /var/lib/lacre and its backup for /media/a.
systemctl() {
  local verb=$1 unit
  shift
  for unit in "$@"; do
    if [ "$verb" = stop ]; then stop "${unit#*@}"; elif [ "$unit" != --now ]; then start "${unit#*@}"; fi
  done
}
answer= # to "network sync": the fingerprint, once the drafter has read it out
lacre() {
  if [[ $* == *' --lost '* ]]; then
    on "$ORG" "$bin/lacre" "$@" --rejoin --yes <<<"$answer" || [ $? -eq 2 ] # a survivor may be a block behind
  elif [[ $* == *' --folder '* ]]; then
    on "$ORG" "$bin/lacre" "$@" --yes --revoke-gateway <<<"$answer" || [ $? -eq 2 ]
  else
    on "$ORG" "$bin/lacre" "$@"
  fi
}
commands=0
runbook() { # runbook N: runs the Nth block; the last command's output is left in the file "said"
  local line text who ORG
  while IFS= read -r line; do
    case $line in
    *'# at the survivors') who=("${survivors[@]}") ;;
    *'# at the drafter') who=("${survivors[0]}") ;;
    *'# at the other survivors') who=("${survivors[@]:1}") ;;
    *'# at the '*) who=("${line##* }") ;;
    *) who=("${organisations[@]}") ;;
    esac
    counted[$line]=$((${counted[$line]:-0} + ${#who[@]}))
    for ORG in "${who[@]}"; do
      text=${line//\/var\/lib\/lacre/$work/$ORG}
      text=${text//\/mnt\/shared/$work/shared}
      text=$(sed -E "s#/media/a#$work/media/$ORG#g; s#[a-z]+\.$ORG\.example#${ip[$ORG]}#g" <<<"$text")
      cd "$work/at/$ORG"
      eval "$text" </dev/null >"$work/said" 2>&1 || { cat "$work/said" >&2; echo "at the $ORG: $line" >&2; cd "$work"; return 1; }
      cd "$work"
      if grep -q '^fingerprint [0-9]' said; then answer=$(sed -n 's/^fingerprint //p' said); fi
    done
  done < <(awk -v n="$1" -v heading='## Recovery by root keys' '
    /^```/ { code = !code; on = code && below && ++seen == n; next }
    /^#/ && !code { below = $0 == heading }
    on { print; any = 1 }
    END { if (!any) print "false # there is no such block" }' "$repository/docs/operate/incidents.md")
}
declare -A counted=() # line of the page -> how many machines ran it
ignores_ended() {     # the last output counts no lost node, and gives no advice about one
  if grep -Ev ' ended ' said | grep -E '(replica|endorser|approval)-(authority|university)($|[^-])'; then
    fail "the output names a node that has ended"
  fi
}

say "the authority and the university lose their machines"
for o in "${lost[@]}"; do
  blackhole all "$o"
  blackhole "$o" all
done
for name in replica-authority approval-authority replica-university endorser-university; do crash "$name"; done
rm -r "${lost[@]}"
soon prints 'No, because 2 of 4 replicas' at operator status
soon grep 'rejects samples from this meter' north.log
cat said
stop south

say "root keys recover the ledger"
runbook 1
if [ -n "$answer" ]; then survivors=(operator institute); fi # the drafter is first
runbook 2
say "only one survivor has applied the recovery"
start "replica-${survivors[1]}"
soon prints "recovery is unfinished: replica-${survivors[1]} has applied it" at "${survivors[1]}" status
soon prints "Do: have replica-${survivors[0]} apply the recovery" at "${survivors[1]}" status
if grep -E 'start replica-(authority|university)' said; then fail "status advises starting a lost replica"; fi
soon prints "recovery is unfinished: replica-${survivors[0]} has published its lock" at "${survivors[0]}" status
if grep -E 'start replica-(authority|university)' said; then fail "status advises starting a lost replica"; fi
stop "replica-${survivors[1]}"
runbook 3
mark
measures north
seconds=$(elapsed)
start_meter south # it was stopped before the recovery, with samples in its outbox
measures south
soon prints '2 of 2 replicas are signing' at operator status
if grep -E 'replica-(authority|university)' said; then fail "status names a replica that the recovery removed"; fi
soon prints '2 of 2 replicas answer and follow' at operator doctor
record "two of four replicas are lost; recovery by root keys" \
  "\`status\`: No, 2 of 4 replicas are signing; the meter: its gateway rejects samples" "$seconds"

say "new machines replace the lost ones"
for o in "${lost[@]}"; do
  mend all "$o"
  mend "$o" all
done
answer=
runbook 4
quietly on institute "$bin/lacre" network wait "$work/institute"
soon prints '2 of 2 replicas are signing' at institute status
ignores_ended
say "they fetch the ledger"
caught_up() { at operator doctor >"$work/said" || true; [ "$(grep -c 'is joining' "$work/said")" -eq 2 ]; }
soon caught_up
grep '2 of 2 replicas answer and follow' said
ignores_ended

say "both join the quorum"
runbook 5
measures north south
soon prints 'Yes: 4 of 4' at operator status
quietly at operator status
ignores_ended
for o in "${organisations[@]}"; do quietly on "$o" "$bin/lacre" network wait "$work/$o"; done
soon at authority doctor
grep '4 of 4 replicas answer and follow' said

for meter in north south; do
  cmp founding/trust "meters/$meter/trust"
  [ -z "$(counters "$meter" refused)" ] || fail "$meter has refused samples"
  complete() { [ "$(counters "$meter" receipts | tail -n 1)" -eq "$(receipts "$meter")" ]; }
  soon complete
  if grep 'no gateway has answered' "$meter.log"; then fail "$meter blames a gateway that answered"; fi
done
for n in "${counted[@]}"; do commands=$((commands + n)); done
echo "the runbook has ${#counted[@]} lines, and took $commands commands on four machines"
