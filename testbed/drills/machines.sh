#!/usr/bin/env bash
# Turns four empty machines into a network, measures, and survives the loss of one machine with its disk. The script
# takes its commands from docs/operate/deploy.md and change.md, and only adds the copying of files between machines. It
# checks the output that deploy.md shows. A machine is a set of namespaces with a separate systemd (machine.bash),
# connected to the others by a bridge in another namespace. Needs root, loop devices, systemd, util-linux, e2fsprogs,
# iproute2 and dpkg. It does not change the host, and removes everything at the end.
#
#   testbed/drills/machines.sh DIR    # DIR holds the .deb (make packages)
set -euo pipefail

dist=$(realpath "$1")
here=$(realpath "$(dirname "$0")")
pages=("$here"/../../docs/operate/{deploy,change}.md)
[ "$(id -u)" -eq 0 ] || { echo "running systemd in namespaces requires root" >&2; exit 1; }
[ -x /usr/lib/systemd/systemd ] || { echo "no systemd is installed" >&2; exit 1; }
work=$(mktemp -d)
say() { printf '\n== %s (%d s)\n' "$*" "$SECONDS"; }
organisations=(authority institute operator university)

finish() {
  status=$?
  trap - EXIT ERR INT TERM
  if [ "$status" -ne 0 ]; then
    for o in "${!machine_init[@]}"; do
      echo "--- $o" >&2
      on "$o" journalctl --no-pager --lines 12 --output cat >&2 || true
    done
  fi
  machines_gone
  if [ -n "${switch:-}" ]; then kill -KILL "$switch" 2>/dev/null || true; fi
  rm -rf "$work"
  if [ "$status" -eq 0 ]; then echo "all checks passed, $SECONDS s"; else echo "FAILED (exit $status), $SECONDS s" >&2; fi
  exit "$status"
}
trap 'echo "line $LINENO: $BASH_COMMAND" >&2' ERR
trap finish EXIT
trap 'exit 130' INT TERM
. "$here/machine.bash"
. "$here/media.bash"
# shellcheck source=docs/tutorials/output.bash
. "$here/../../docs/tutorials/output.bash"

# The switch: a bridge in a separate network namespace.
unshare --net sleep infinity &
switch=$!
disown
soon --while "$switch" test ! "/proc/$switch/ns/net" -ef /proc/self/ns/net
in_switch() { nsenter --target "$switch" --net "$@"; }
in_switch ip link add lan type bridge
in_switch ip link set lan up

address() { # the address of an organisation's machine
  local i
  for i in "${!organisations[@]}"; do [ "${organisations[$i]}" != "$1" ] || echo "10.77.0.$((i + 1))"; done
}
new_machine() { # new_machine ORGANISATION: boots a machine, connects it, and gives it the names of the others
  boot "$1"
  in_switch ip link add "$1" type veth peer name eth0 netns "${machine_init[$1]}"
  in_switch ip link set "$1" master lan up
  on "$1" ip address add "$(address "$1")/24" dev eth0
  on "$1" ip link set eth0 up
  for o in "${organisations[@]}"; do
    echo "$(address "$o") ledger.$o.example compute.$o.example ingest.$o.example approval.$o.example"
  done | on "$1" tee /etc/hosts >/dev/null
  on "$1" sh -c 'umask 077; echo "what an officer types" >/run/passphrase; mkdir -p /media/a /media/b /mnt/shared'
}

block() { # block HEADING N [LANGUAGE]: the Nth block of the pages directly below a heading; by default, of sh
  awk -v heading="$1" -v n="$2" -v language="${3:-sh}" '
    /^```/ { code = !code; wanted = code && $0 == "```" language; if (wanted && found) seen++; next }
    /^#/ && !code { sub(/^#+ /, ""); found = ($0 == heading) }
    wanted && found && seen == n { print; any = 1 }
    END { if (!any) { print "no page has a " language " block " n " below " heading > "/dev/stderr"; exit 1 } }
  ' "${pages[@]}"
}
# run ORGANISATION HEADING N [EXIT CODE]: runs the lines of a block that apply to the organisation. They run at a
# terminal while $terminal is set, and otherwise read $typed. A line that asks for "yes" gets --yes instead.
run() {
  local text code=0 shell=(bash -euo pipefail -c)
  text=$(block "$2" "$3" | sed -n "${line:-}p" | sed -E "/# at the /{/# at the ($1|others)\$/!d}")
  [ -n "$text" ] || return 0
  if [ "${typed:-}" = yes ]; then text=$(sed -E 's/lacre (network sync|node new) /&--yes /' <<<"$text"); fi
  if [ -n "${terminal:-}" ]; then
    shell+=("$(declare -f at_terminal)"'; at_terminal "$@" </dev/null' - "${shell[@]}")
  fi
  on "$1" env ORG="$1" ID="${id:-}" DIGEST="${digest:-}" \
    FINGERPRINT="${fingerprint:-}" LACRE_PASSPHRASE_FILE=/run/passphrase \
    "${shell[@]}" "$text" <<<"${typed:-}" >"$work/said-$1" 2>&1 || code=$?
  [ "$code" -eq "${4:-0}" ] || { echo "at the $1:" "$text" >&2; cat "$work/said-$1" >&2; return 1; }
}
compared=0
saw() { # saw ORGANISATION HEADING N: the organisation's last output has the lines of the Nth text block
  local shown
  shown=$(block "$2" "$3" text)
  shows "$(<"$work/said-$1")" <<<"$shown"
  compared=$((compared + 1))
}
follow() { # follow ORGANISATION HEADING N [EXIT CODE]: runs the Nth sh block, and compares the Nth text block
  run "$@"
  saw "$1" "$2" "$3"
}
read_out() { digest=$(sed -n 's/^digest *\([0-9a-f]\{64\}\).*/\1/p' "$work/said-$1" | tail -n 1); } # what one machine printed, for all
everywhere() { for o in "${organisations[@]}"; do run "$o" "$@"; done; }
at_once() { # everywhere, at all machines at one time
  local started=() o
  for o in "${organisations[@]}"; do run "$o" "$@" & started+=($!); done
  for o in "${started[@]}"; do wait "$o"; done
}
carry() { # carry FROM TO FILE...: from one machine's home to another's; "." is this machine
  local from=$1 to=$2
  shift 2
  { if [ "$from" = . ]; then tar -C "$work" -cf - "$@"; else on "$from" tar -cf - "$@"; fi; } |
    if [ "$to" = . ]; then tar -C "$work" -xf -; else on "$to" tar -xf -; fi
}
to_others() { # to_others FROM FILE...
  local from=$1 o
  shift
  for o in "${organisations[@]}"; do [ "$o" = "$from" ] || carry "$from" "$o" "$@"; done
}

say "1. four machines boot"
started=()
for o in "${organisations[@]}"; do
  new_machine "$o" # sequentially, because the shared state is in this shell
done

say "2. programs"
terminal=yes # deploy.md shows what an operator sees
[ "$(block 'Install the programs' 1)" = "make packages" ] # which made what is in DIR
cp "$dist"/lacre_*_"$(dpkg --print-architecture)".deb "$work/lacre_built.deb"
for o in "${organisations[@]}"; do carry . "$o" lacre_built.deb; done
at_once 'Install the programs' 2
saw authority 'Install the programs' 1

say "3. founding"
share() { # does the work of a tool that synchronises the shared folder
  local o
  for o in "${organisations[@]}"; do on "$o" tar -C /mnt -cf - shared | tar -C "$work" -xf -; done
  for o in "${organisations[@]}"; do tar -C "$work" -cf - shared | on "$o" tar -C /mnt -xf -; done
}
follow authority "The notified body's key" 1
everywhere '1. Each organisation generates its keys' 1
saw institute '1. Each organisation generates its keys' 1
share
follow authority '2. One organisation drafts' 1 2
fingerprint=$(sed -n 's/^fingerprint //p' "$work/said-authority")
share
for o in institute operator university; do run "$o" '3. The others sign' 1 2; done
saw institute '3. The others sign' 1
for o in "${organisations[@]}"; do # the authority is the first
  share
  run "$o" '4. The drafter signs, and each organisation sets up its nodes' 1
done
saw university '4. The drafter signs, and each organisation sets up its nodes' 1
id=$(awk '$1 == "id" {print $2; exit}' "$work/said-authority")
at_once '5. Each organisation starts its nodes' 1
at_once '5. Each organisation starts its nodes' 2
saw authority '5. Each organisation starts its nodes' 1
for o in "${organisations[@]}"; do
  blank_medium /media/a on "$o"
  blank_medium /media/b on "$o"
  run "$o" '6. Lock the root key away' 1
done
saw institute '6. Lock the root key away' 1
mkdir "$work/safes"
for o in "${organisations[@]}"; do # one stick of each goes to a safe, the other one is mounted when it is needed
  on "$o" tar -C /media/a -cf - . >"$work/safes/$o.tar"
  on "$o" umount /media/a /media/b
done

say "4. measuring"
follow authority '7. Approve the module' 1
read_out authority
follow authority '7. Approve the module' 2
follow operator '7. Approve the module' 3

block '8. Publish a national table' 1 json | on authority tee trial.json >/dev/null
follow authority '8. Publish a national table' 1
table_begins=$(date -d "$(sed -n 's/^table .* valid from //p' "$work/said-authority")" +%s)
read_out authority
follow authority '8. Publish a national table' 2

follow operator '9. Register a meter' 1
read_out operator
carry operator authority north.json
follow authority '9. Register a meter' 2

soon exceeds "$table_begins" date +%s
follow operator '10. Measure and verify' 1
follow university '10. Measure and verify' 2
cat "$work/said-university"
everywhere '10. Measure and verify' 3
saw university '10. Measure and verify' 3
cat "$work/said-university"
[ "$compared" -eq "$(grep -c '^```text$' "${pages[0]}")" ] # no output on the page is left unchecked
terminal=

# The meter's own copy of the receipt is genuine too. Without the files beside it, it gives no value to use.
on operator cp /var/lib/lacre/meters/north/outbox/receipts/00000000000000000005.receipt receipt
carry operator university receipt
code=0
on university lacre receipt verify receipt --trust /var/lib/lacre/trust >"$work/said" || code=$?
[ "$code" -eq 2 ]
grep -F 'no value to use' "$work/said"

. "$here/restore.bash"

say "5. the institute's machine is lost, with its disk; the others continue"
# From here on one meter runs, with the founding trust bundle and without a restart.
on operator cp /var/lib/lacre/trust /run/founding.trust
on operator systemd-run --quiet --unit meter-north lacre meter simulate north --network /var/lib/lacre \
  --trust /run/founding.trust --passes 100000 --every 500ms
receipts() { on operator find /var/lib/lacre/meters/north/outbox/receipts -name '*.receipt' | wc -l; }
settled() { exceeds "$1" receipts || ! on operator systemctl is-active meter-north; }
measures() { # it gets more receipts than were in flight
  local want=$(($(receipts) + 4))
  soon settled "$want"
  exceeds "$want" receipts >/dev/null || { echo "the meter has ended" >&2; return 1; }
  echo "$(receipts) vehicles have their receipts ($SECONDS s)"
}
measures
lose institute
measures
if on operator lacre status --network /var/lib/lacre >"$work/said" 2>&1; then
  echo "status finds nothing wrong without the institute" >&2
  exit 1
fi
grep -E 'replica-institute.*SILENT|SILENT.*replica-institute' "$work/said"

say "6. a new machine takes its place"
new_machine institute
carry . institute lacre_built.deb
run institute 'Install the programs' 2
from_safe() { # from_safe ORGANISATION: its stick is mounted again
  blank_medium /media/a on "$1"
  on "$1" tar -C /media/a -xf - <"$work/safes/$1.tar"
}
from_safe institute
for o in operator university; do from_safe "$o"; done
step() { # step ORGANISATION BLOCK LINE ANSWER [EXIT CODE]: runs one line, with an answer to its prompt
  share
  line=$3 typed=$4 run "$1" 'Replace a lost machine' "$2" "${5:-0}"
}
step institute 1 1 yes 2
for o in authority operator university; do step "$o" 1 2 ''; done
step institute 1 3 ''
step institute 1 4 yes 2
fingerprint=$(sed -n 's/^fingerprint //p' "$work/said-institute")
step operator 2 1 "$fingerprint" 2
step university 2 2 "$fingerprint"
step institute 3 1 yes
step operator 3 2 ''
on institute lacre network wait /var/lib/lacre
on institute lacre status --network /var/lib/lacre | grep -A 6 answer

say "7. and it measures, with the new endorser too"
measures
on operator systemctl stop meter-north
on operator cp -r /var/lib/lacre/nodes/endorser-operator/modules . # restored in step 4c, and withheld from auditors
carry operator institute modules
on institute sh -c 'lacre audit --network /var/lib/lacre --module modules/*.wasm' >"$work/said" 2>&1 ||
  { cat "$work/said" >&2; exit 1; }
tail -n 1 "$work/said"
