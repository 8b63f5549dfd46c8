#!/usr/bin/env bash
# Starts Docker before the machine has LACRE_ADDRESS, as at a boot with slow DHCP or a VPN. With
# deploy/container/lacre.sysctl, a node must then be reachable as soon as the address exists. The script runs a
# separate Docker daemon in private namespaces, and needs root, dockerd, iproute2, iptables and procps.
#
#   testbed/drills/compose-boot.sh DIR [TAG, default latest]    # the arguments of compose.sh
set -euo pipefail

lacre=$(realpath "$1")/lacre
tag=${2:-latest}
PATH=$PATH:/usr/sbin
if [ "$(id -u)" -ne 0 ] || ! command -v dockerd >/dev/null; then
  echo "NOT TESTED: a boot with a late address needs root and dockerd"
  exit
fi
if [ $$ -ne 1 ]; then # the kernel removes all processes, addresses and settings when the namespaces end
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  docker save --output "$work/image.tar" "lacre-ledger:$tag"
  work=$work unshare --net --mount --pid --mount-proc --kill-child "$0" "$@"
  exit
fi
here=$(realpath "$(dirname "$0")")
container=$here/../../deploy/container
# shellcheck source=testbed/drills/soon.bash
. "$here/soon.bash"
unset ORG COMPOSE_PROFILES "${!LACRE_@}" "${!DOCKER_@}"
if docker compose version >/dev/null 2>&1; then compose=(docker compose); else compose=(docker-compose); fi
address=192.0.2.10
cd "$work"
say() { printf '== %s (%d s)\n' "$*" "$SECONDS"; }
quietly() { "$@" >said 2>&1 || { cat said >&2; return 1; }; }
trap 'echo "line $LINENO: $BASH_COMMAND" >&2; tail -n 5 dockerd.log >&2' ERR

mount -t tmpfs none /run # hides the sockets of the machine's own daemons
ip link set dev lo up
echo "{\"data-root\": \"$work/docker\", \"storage-driver\": \"vfs\"}" >daemon.json
start_docker() {
  dockerd --config-file daemon.json >>dockerd.log 2>&1 &
  daemon=$!
  soon --while "$daemon" docker ps
}
stop_docker() {
  kill -TERM "$daemon"
  wait "$daemon"
}
# The address comes up only after Docker has started.
boot() {
  stop_docker
  ip address delete "$address/32" dev lo
  start_docker
  ip address add "$address/32" dev lo
}
answers() { "$lacre" network wait lacre --timeout 5s; }

ip address add "$address/32" dev lo
quietly "$lacre" init lacre --organisation solo --replica "$address"
inspection=$("$lacre" key new inspection.pem | awk '/^public key/ {print $3}')
quietly "$lacre" network draft lacre/solo.member --name solo.example --notified-body "inspection=$inspection" \
  --out draft
id=$(awk '$1 == "id" {print $2}' said)
quietly "$lacre" network sign draft --key lacre/keys/solo.pem --member lacre/solo.member --digest "$id" --out solo.sig
quietly "$lacre" network assemble draft solo.sig --out network
quietly "$lacre" init lacre --network network --network-id "$id"
chown -R 65532:65532 lacre
cp "$container/compose.yaml" .
printf '%s\n' ORG=solo COMPOSE_PROFILES=replica "LACRE_TAG=$tag" "LACRE_ADDRESS=$address" "LACRE_DIR=$work/lacre" >.env
start_docker
quietly docker load --input image.tar
quietly "${compose[@]}" --project-name boot up --detach
soon answers
say "a replica runs"

boot
docker inspect --format 'without the settings, it is {{.State.Status}}: {{.State.Error}}' "$(docker ps --all --quiet)"

quietly sysctl --load "$container/lacre.sysctl"
boot
soon answers
say "with the settings, it returns although its address came late"
stop_docker
