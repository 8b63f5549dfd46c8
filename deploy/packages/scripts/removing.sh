#!/bin/sh
# Runs before a removal (dpkg passes "remove", rpm passes 0) and before an upgrade. An upgrade stops no service.
set -e

case $1 in
  remove | 0)
    if [ -d /run/systemd/system ]; then
      systemctl stop 'lacre-backup*' 'lacre-monitor*' 'lacre-daily*' 'lacre-feeder*' 'lacre-mirror*' 'lacre-clock*'
      systemctl stop 'lacre-public@*' 'lacre-ingest@*' 'lacre-compute@*' 'lacre-approval@*' 'lacre-ledger@*'
    fi
    ;;
esac
