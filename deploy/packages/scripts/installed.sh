#!/bin/sh
# Runs after an installation or an upgrade. It starts and restarts nothing: a quorum survives the restart of only one
# replica at a time, and only the operators know when the other replicas are healthy.
set -e

if command -v systemd-sysusers >/dev/null; then systemd-sysusers lacre.conf; fi

for old in /usr/local/bin/lacre /usr/local/bin/lacre-* /etc/systemd/system/lacre-*.service; do
  if [ -e "$old" ]; then echo "lacre: $old was installed by hand and is used instead of this package's; remove it"; fi
done

if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  running=$(systemctl list-units --plain --no-legend --state=running 'lacre-*.service' |
    while read -r unit _; do printf ' %s' "$unit"; done)
  if [ -n "$running" ]; then
    echo "lacre: these units keep running the old program until you restart them:$running"
    echo "lacre: restart one machine of the network at a time: systemctl restart UNIT, lacre network wait /var/lib/lacre"
  fi
fi
