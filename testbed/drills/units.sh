#!/usr/bin/env bash
# Tests every unit in this directory under a real systemd. It boots the host's systemd as process 1 in private
# namespaces (root directory, network, processes and control groups), and founds a one-organisation network there with
# the commands in docs/operate/deploy.md. It runs the replica, endorser, gateway, approval service and web site as
# units, and checks that they measure, that a killed unit is restarted, that units which exit with code 2, 4 or 5 are
# not restarted, and that all stop cleanly. Needs root, systemd, util-linux, iproute2 and sqlite3. It does not change
# the host, and removes everything at the end.
#
#   testbed/drills/units.sh DIR    # DIR holds the static binaries (make build)
set -euo pipefail

bin=$(realpath "$1")
here=$(realpath "$(dirname "$0")")
systemd=$here/../../deploy/systemd
[ "$(id -u)" -eq 0 ] || { echo "running systemd in namespaces requires root" >&2; exit 1; }
[ -x /usr/lib/systemd/systemd ] || { echo "no systemd is installed" >&2; exit 1; }
work=$(mktemp -d)
say() { printf '\n== %s (%d s)\n' "$*" "$SECONDS"; }

finish() {
  status=$?
  trap - EXIT ERR INT TERM
  if [ "$status" -ne 0 ] && [ -n "${machine_init[solo]:-}" ]; then inside journalctl --no-pager --lines 40 --output cat >&2 || true; fi
  machines_gone
  rm -rf "$work"
  if [ "$status" -eq 0 ]; then echo "all checks passed, $SECONDS s"; else echo "FAILED (exit $status), $SECONDS s" >&2; fi
  exit "$status"
}
trap 'echo "line $LINENO: $BASH_COMMAND" >&2' ERR
trap finish EXIT
trap 'exit 130' INT TERM

. "$here/machine.bash"
. "$here/network.bash"
inside() { on solo "$@"; }

say "1. systemd boots"
boot solo
for program in "$bin"/lacre "$bin"/lacre-*; do inside install -m 0755 /dev/stdin "/usr/local/bin/$(basename "$program")" <"$program"; done
inside systemctl --version | sed -n 1p

say "2. users and units are installed and checked"
inside tee /etc/sysusers.d/lacre.conf <"$systemd/lacre.sysusers" >/dev/null
inside systemd-sysusers 2>"$work/said"
inside install -d -m 0755 /var/lib/lacre
for unit in "$systemd"/*.service; do inside tee "/etc/systemd/system/$(basename "$unit")" <"$unit" >/dev/null; done
inside systemctl daemon-reload
for unit in "${units[@]}"; do
  file=/etc/systemd/system/${unit%@*}@.service
  inside systemd-analyze verify --man=no "$file"
  inside systemd-analyze security --offline=true --threshold=15 --no-pager "$file" | tail -n 1
done

say "3. one organisation founds a network, offline"
found solo

say "4. five units start, and measure"
inside systemctl start "${units[@]}"
inside lacre network wait /var/lib/lacre
measure solo
for unit in "${units[@]}"; do
  user=$(inside ps -o user:32= -p "$(inside systemctl show --property MainPID --value "$unit")")
  [ "$user" = "${unit%@*}" ] || { echo "$unit runs as $user, want ${unit%@*}" >&2; exit 1; }
  policies=$(inside ps -L -o cls= -p "$(inside systemctl show --property MainPID --value "$unit")" | sort -u | tr -d ' \n')
  [ "$policies" = B ] || { echo "the threads of $unit are scheduled as $policies, want B (SCHED_BATCH)" >&2; exit 1; }
done

allowed=$(inside cat /proc/sys/net/core/somaxconn)
for port in 7401 7402 7411 7421 7431 7441; do
  queue=$(inside ss --no-header --listening --tcp --numeric "sport = :$port" | awk '{print $3}')
  [ "$queue" = "$allowed" ] || { echo "port $port queues $queue new connections, want the $allowed that the system allows" >&2; exit 1; }
done

shown() { inside systemctl show --property "$2" --value "$1"; } # shown UNIT PROPERTY
shows() { # shows UNIT PROPERTY VALUE
  local value
  value=$(shown "$1" "$2")
  echo "$value"
  [ "$value" = "$3" ]
}

say "4a. each unit notices that its configuration was replaced"
reloaded() { [[ $(inside journalctl --unit "$1" --output cat) == *"file changed: configuration reloaded"* ]]; }
for unit in "${units[@]}"; do
  inside sed -i '1i # changed' "/var/lib/lacre/nodes/${unit#*@}/config.yaml"
  soon reloaded "$unit"
done

say "5. units without a node: the feeder of witnesses, the monitor, the daily files and a mirror"
inside bash -euo pipefail >"$work/said" 2>&1 <<'FOLLOWERS' || { cat "$work/said" >&2; exit 1; }
cd /var/lib/lacre
install -d feeder # docs/operate/witnesses.md; the witness's address is the feeder's own, which refuses it
lacre key new feeder/key.pem
lacre witness key --key feeder/key.pem --network . | grep '^log ' >feeder/witnesses
cat >>feeder/witnesses <<'POLICY'
witness w witness.example/w+cb1e746c+BGP9RKUa7aTr3YuMN1cpf1IUDeUc7BxI70YvKD1SmXWw http://127.0.0.1:7451/
quorum w
POLICY
mkdir -p /var/lib/lacre-monitor # docs/operate/monitor.md
cp network.json trust /var/lib/lacre-monitor/
install -D -t /var/lib/lacre-mirror/main -m 0644 trust # docs/operate/mirror.md
{
  printf 'database: {sqlite: $CONFIG_DIR/lacre.db}\ntrust: $CONFIG_DIR/trust\nadmin: {listen: "127.0.0.1:7463"}\n'
  sed -n '/^ledger:/,/^[a-z]/{/^ledger:/p;/^[a-z]/!p}' nodes/site/config.yaml
} >/var/lib/lacre-mirror/main/config.yaml
lacre config validate mirror /var/lib/lacre-mirror/main/config.yaml
FOLLOWERS
followers=(lacre-feeder lacre-monitor lacre-daily lacre-mirror@main)
for unit in "${followers[@]}"; do
  file=/etc/systemd/system/${unit/@*/@}.service
  inside systemd-analyze verify --man=no "$file"
  inside systemd-analyze security --offline=true --threshold=20 --no-pager "$file" | tail -n 1
done
inside systemctl start "${followers[@]}"
answers() { # answers PORT PATH PATTERN
  soon inside bash -c 'exec 3<>"/dev/tcp/127.0.0.1/$0" &&
    printf "GET $1 HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n" >&3 && grep -q "$2" <&3' "$@"
}
answers 7451 /witnesses '^quorum w'
answers 7499 /metrics '^lacre_monitor_blocks [1-9]'
answers 7463 /metrics '^lacre_mirror_measurements_total{action="stored"} 5'
soon inside setpriv --reuid lacre-public --regid lacre-public --clear-groups \
  grep -q provisional /var/lib/lacre/daily/index.json # the site reads them
inside systemctl stop "${followers[@]}"
for unit in "${followers[@]}"; do soon shows "$unit" Result success; soon shows "$unit" NRestarts 0; done

say "5a. the feeder asks for time stamps with a drop-in and no configuration, with and without witnesses"
inside bash -ec 'cd /var/lib/lacre/feeder; cat ../ca/*.crt >authorities.pem
  echo http://127.0.0.1:7451/ >tsa; chmod 600 tsa; chown -R lacre-feeder: .' # its own address, which refuses it
for lines in 2 3; do
  printf '%s\n' '[Service]' \
    'Environment="TIMESTAMPS=--tsa-file /var/lib/lacre/feeder/tsa --authorities /var/lib/lacre/feeder/authorities.pem"' \
    'Environment=WITNESSES=' | sed -n "1,${lines}p" |
    inside install -D -m 0644 /dev/stdin /etc/systemd/system/lacre-feeder.service.d/override.conf
  inside systemctl daemon-reload
  inside systemctl start lacre-feeder
  answers 7451 /metrics '^lacre_feeder_authority_failures.* [1-9]'
  if [ "$lines" -eq 2 ]; then answers 7451 /witnesses '^quorum w'; else answers 7451 /witnesses '^404'; fi
  inside systemctl stop lacre-feeder
done
inside lacre ledger backup --ledger 127.0.0.1:7403 --out /tmp/backup # finds the feeder without a flag
inside test -e /tmp/backup/timestamps/index

say "5b. a consumer in the mirror's group opens the database before the mirror does"
inside systemd-run --quiet --unit consumer --working-directory /var/lib/lacre-mirror/main \
  setpriv --reuid 4242 --regid 4242 --groups lacre-mirror sqlite3 lacre.db \
  "INSERT INTO consumers (name) VALUES ('first')" '.shell touch opened; sleep infinity'
soon inside test -e /var/lib/lacre-mirror/main/opened
inside systemctl start lacre-mirror@main
answers 7463 /metrics '^lacre_mirror_ready 1'
inside systemctl stop lacre-mirror@main consumer

say "5c. the mirror and the feeder start with the files that init writes"
inside rm /etc/systemd/system/lacre-feeder.service.d/override.conf
inside systemctl daemon-reload
inside lacre init /var/lib/lacre --mirror --feeder
inside systemctl start lacre-mirror lacre-feeder
answers 7463 /metrics '^lacre_mirror_ready 1'
answers 7451 /witnesses '^quorum w'
answers 7451 /metrics '^lacre_feeder_authority_failures.* [1-9]'
inside systemctl stop lacre-mirror lacre-feeder
inside rm /var/lib/{lacre/feeder,lacre/nodes/mirror,lacre-mirror/main}/config.yaml # or status reports them as stopped

say "6. the replica is killed, and restarted by systemd"
inside systemctl kill --signal SIGKILL lacre-ledger@replica-solo
soon shows lacre-ledger@replica-solo NRestarts 1
inside lacre network wait /var/lib/lacre
inside lacre meter simulate north --network /var/lib/lacre --passes 3 --seed 9 >"$work/said" 2>&1 || { cat "$work/said" >&2; exit 1; }

say "7. a wrong configuration: exit code 2, not restarted"
config=/var/lib/lacre/nodes/approval-solo/config.yaml
inside bash -c "echo 'nonsense: 1' >>$config"
inside systemctl restart lacre-approval@approval-solo || true # the unit is up when the program runs
soon shows lacre-approval@approval-solo ActiveState failed
soon shows lacre-approval@approval-solo ExecMainStatus 2
soon shows lacre-approval@approval-solo NRestarts 0
inside sed -i '$d' "$config"
inside systemctl start lacre-approval@approval-solo
inside lacre network wait /var/lib/lacre

say "7b. the web site listens on port 443 with the drop-in of docs/operate/web-site.md"
inside sed -i 's/127.0.0.1:7441/127.0.0.1:443/' /var/lib/lacre/nodes/site/config.yaml
sed -n '/^\*\*On port 443/,/^```$/p' "$here/../../docs/operate/web-site.md" |
  sed -n '/^\[Service\]/,/^```$/{/^```/!p}' |
  inside install -D -m 0644 /dev/stdin /etc/systemd/system/lacre-public@site.service.d/override.conf
inside systemctl daemon-reload
inside systemctl restart lacre-public@site
answers 443 /api/trust lacre/trust/v1

say "8. all stop cleanly"
inside systemctl stop "${units[@]}"
for unit in "${units[@]}"; do soon shows "$unit" Result success; soon shows "$unit" ExecMainStatus 0; done

say "8a. the replica waits for the clock, but not for ever"
inside systemd-analyze verify --man=no /etc/systemd/system/lacre-clock.service
inside systemd-analyze security --offline=true --threshold=15 --no-pager /etc/systemd/system/lacre-clock.service |
  tail -n 1
# The kernel's clock is the host's, so this wrapper replaces the verdict in the real program's answer.
inside install -m 0755 /dev/stdin /usr/local/bin/timedatectl <<'WRAPPER'
#!/bin/sh
answer=$(/usr/bin/timedatectl "$@" | sed -E "s/=(yes|no)\$/=$(cat /run/synchronised)/")
echo "answered $answer" >&2
echo "$answer"
WRAPPER
printf '[Service]\nExecStart=\nExecStart=sleep infinity\n' | # only the order of the units matters here
  inside install -D -m 0644 /dev/stdin /run/systemd/system/lacre-ledger@.service.d/idle.conf
reboot_clock() { # reboot_clock WAIT_SECONDS: stops the replica, and makes the clock unsynchronised
  inside systemctl stop lacre-ledger@replica-solo lacre-clock
  inside install -m 0644 /dev/stdin /run/synchronised <<<no
  printf '[Unit]\nConditionVirtualization=\n[Service]\nEnvironment=WAIT_SECONDS=%d\n' "$1" |
    inside install -D -m 0644 /dev/stdin /run/systemd/system/lacre-clock.service.d/drill.conf
  inside systemctl daemon-reload
}
logged() { [[ $(inside journalctl --output cat "${@:2}") == *"$1"* ]]; } # logged TEXT [FLAG...]
reboot_clock 3600
inside systemctl start --no-block lacre-ledger@replica-solo
soon logged 'answered NTPSynchronized=no'
shows lacre-ledger@replica-solo ActiveState inactive
inside tee /run/synchronised <<<yes
soon shows lacre-ledger@replica-solo ActiveState active

# This stands for systemd-time-wait-sync on a machine that never synchronises.
printf '[Unit]\nBefore=time-sync.target\nWants=time-sync.target\n[Service]\nType=oneshot\nExecStart=sleep infinity\n' |
  inside install -m 0644 /dev/stdin /run/systemd/system/never-synchronised.service
reboot_clock 1
inside systemctl stop time-sync.target
inside systemctl start --no-block never-synchronised lacre-ledger@replica-solo
soon shows lacre-ledger@replica-solo ActiveState active
soon logged 'the clock is not synchronised after 1 s' --priority warning
waited=$(shown lacre-clock InvocationID)
inside systemctl restart lacre-ledger@replica-solo
shows lacre-clock InvocationID "$waited" # a restart does not wait again
inside systemctl stop never-synchronised lacre-ledger@replica-solo
inside rm /run/systemd/system/lacre-ledger@.service.d/idle.conf
inside systemctl reset-failed # or these starts would count towards systemd's limit in the next steps

say "9. exit code 5, a newer build is needed: no unit is restarted"
for unit in "${units[@]}"; do
  inside install -D -m 0644 /dev/stdin "/run/systemd/system/${unit%@*}@.service.d/old.conf" <<'OLD'
[Service]
ExecStart=
ExecStart=sh -c 'exit 5'
OLD
done
inside systemctl daemon-reload
inside systemctl start "${units[@]}" || true
for unit in "${units[@]}"; do
  soon shows "$unit" ActiveState failed
  soon shows "$unit" ExecMainStatus 5
  soon shows "$unit" NRestarts 0
done
inside bash -c 'rm /run/systemd/system/lacre-*/old.conf'
inside systemctl daemon-reload

say "10. a damaged replica: exit code 4, not restarted"
inside bash -c 'printf damaged | dd of="$(ls /var/lib/lacre/nodes/replica-solo/data/store/segments/* | head -n 1)" bs=1 seek=200 conv=notrunc status=none'
inside systemctl start lacre-ledger@replica-solo || true
soon shows lacre-ledger@replica-solo ActiveState failed
soon shows lacre-ledger@replica-solo ExecMainStatus 4
soon shows lacre-ledger@replica-solo NRestarts 0
