#!/bin/sh
# Runs after a removal, and after dpkg's purge. The ledger and its keys are irreplaceable, so they are never deleted.
set -e

if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
case $1 in
  purge | 0) rm -f /etc/systemd/system/*.wants/lacre-ledger@* /etc/systemd/system/*.wants/lacre-compute@* \
    /etc/systemd/system/*.wants/lacre-ingest@* /etc/systemd/system/*.wants/lacre-approval@* \
    /etc/systemd/system/*.wants/lacre-public@* /etc/systemd/system/*.wants/lacre-feeder.service \
    /etc/systemd/system/*.wants/lacre-monitor.service /etc/systemd/system/*.wants/lacre-daily.service \
    /etc/systemd/system/*.wants/lacre-mirror* /etc/systemd/system/*.wants/lacre-backup.timer ;;
esac
case $1 in
  remove | purge | 0)
    if [ -n "$(ls -A /var/lib/lacre 2>/dev/null)" ]; then
      echo "lacre: /var/lib/lacre was kept, because the ledger and keys are irreplaceable. Delete it manually when no network needs them"
    fi
    ;;
esac
