#!/usr/bin/env bash
# Installs the .deb on a fresh Debian that runs systemd in namespaces (machine.bash). It then founds a
# network, measures, upgrades, measures again, removes the package, reads the ledger with the programs from the
# .tar.gz, and reinstalls. Needs root, systemd, util-linux and dpkg. It does not change the host, and removes
# everything at the end.
#
#   testbed/drills/packages.sh DIST DEBIAN.tar    # DIST holds the packages, DEBIAN.tar a system's files (make
#   packages-check)
set -euo pipefail

dist=$(realpath "$1")
debian=$(realpath "$2")
here=$(realpath "$(dirname "$0")")
[ "$(id -u)" -eq 0 ] || { echo "running systemd in namespaces requires root" >&2; exit 1; }
work=$(mktemp -d)
say() { printf '\n== %s (%d s)\n' "$*" "$SECONDS"; }
fail() { echo "$*" >&2; exit 1; }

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
dpkg_says() { inside dpkg "$@" >"$work/said" 2>&1 || { cat "$work/said" >&2; return 1; }; }
told() { grep -q -F -e "$1" "$work/said" || fail "dpkg does not say: $1"; }
drive() { inside lacre meter simulate north --network /var/lib/lacre --passes 3 --seed "$1" >"$work/said" 2>&1 || { cat "$work/said" >&2; return 1; }; }
processes() { for unit in "${units[@]}"; do inside systemctl show --property MainPID --value "$unit"; done; }

say "1. a fresh Debian, and the same package with a higher version"
(cd "$dist" && sha256sum --check --quiet SHA256SUMS)
lintian --allow-root --fail-on error,warning --dont-check-part binaries/spelling \
  "$dist"/lacre_*_"$(dpkg --print-architecture)".deb
mkdir "$work/debian" "$work/higher"
tar -C "$work/debian" -xf "$debian"
dpkg-deb --raw-extract "$dist"/lacre_*_"$(dpkg --print-architecture)".deb "$work/higher"
sed -i 's/^Version: .*/&.higher/' "$work/higher/DEBIAN/control"
dpkg-deb --build --root-owner-group -Znone "$work/higher" "$work/higher.deb" >/dev/null
boot solo "$work/debian"
inside install -m 0644 /dev/stdin lacre.deb <"$(echo "$dist"/lacre_*_"$(dpkg --print-architecture)".deb)"
inside install -m 0644 /dev/stdin higher.deb <"$work/higher.deb"
inside install -m 0644 /dev/stdin lacre.tar.gz <"$(echo "$dist"/lacre_*_linux_"$(dpkg --print-architecture)".tar.gz)"

say "2. installed"
dpkg_says --install lacre.deb
inside dpkg --verify lacre
version=$(inside lacre --version)
for service in ledger compute ingest approval public mirror; do
  [ "$(inside "lacre-$service" --version)" = "lacre-$service ${version#lacre }" ]
  inside "lacre-$service" --help | grep -F "config example $service" >/dev/null # no -q, which would kill the writer with SIGPIPE
  inside test -s "/usr/share/man/man8/lacre-$service.8.gz"
done
inside bash -c '. /usr/share/bash-completion/completions/lacre && complete -p lacre'
inside test -s /usr/share/lacre/monitoring/alerts.yaml # as docs/operate/deploy.md copies it
inside lacre table consider /usr/share/doc/lacre/examples/tables/br.json 150
inside grep -qF "pkg:golang/github.com/hashicorp/raft@$(go list -m -f '{{.Version}}' github.com/hashicorp/raft)" \
  /usr/share/doc/lacre/sbom.cdx.json
inside bash -c 'systemd-analyze verify --man=no /usr/lib/systemd/system/lacre-*.service'

say "3. a network is founded, and measures"
found solo
units+=(lacre-daily) # it has no node
inside systemctl enable --now --quiet "${units[@]}"
inside lacre network wait /var/lib/lacre
measure solo

say "4. an upgrade restarts nothing, and says so"
before=$(processes)
dpkg_says --install higher.deb
told "keep running the old program until you restart them: $(printf '%s.service\n' "${units[@]}" | sort | xargs)"
[ "$(processes)" = "$before" ] || fail "the upgrade restarted a service"
drive 2
inside systemctl restart "${units[@]}"
inside lacre network wait /var/lib/lacre
drive 3

say "5. removed: the services have stopped, the ledger stays, and can be read"
dpkg_says --remove lacre
told "/var/lib/lacre was kept"
inside test ! -e /usr/bin/lacre-ledger
[ -z "$(inside systemctl list-units --no-legend --state=running 'lacre-*')" ] || fail "a service still runs"
inside tar -xzf lacre.tar.gz
inside usr/bin/lacre ledger verify /var/lib/lacre/nodes/replica-solo/data 2>/dev/null

say "6. installed again, it continues where it was"
dpkg_says --install lacre.deb
inside systemctl start "${units[@]}"
inside lacre network wait /var/lib/lacre
drive 4
inside lacre audit --network /var/lib/lacre 2>/dev/null | tail -n 1

say "7. purged: the ledger and its keys stay"
dpkg_says --purge lacre
told "/var/lib/lacre was kept"
inside usr/bin/lacre ledger verify /var/lib/lacre/nodes/replica-solo/data &>/dev/null
inside test -s /var/lib/lacre/nodes/replica-solo/signing.pem
