#!/usr/bin/env bash
# Runs the images as docs/operate/containers.md describes. Each of four organisations has a separate Compose project,
# and reaches the others only through their published ports. They found a network and measure. Then one organisation is
# disconnected and returns, a process crashes, a replica loses data and is rebuilt, and a replica is lost permanently.
# On failure, the script prints the failing line. It always removes everything that it started.
#
#   testbed/drills/compose.sh DIR [TAG, default latest]    # DIR holds the program lacre; images.sh builds the images
set -euo pipefail

lacre=$(realpath "$1")/lacre
tag=${2:-latest}
file=$(realpath "$(dirname "$0")/../../deploy/container/compose.yaml")
unset ORG COMPOSE_PROFILES "${!LACRE_@}" # they would override the files .env
work=$(mktemp -d)
cd "$work"
chmod 0755 .
drill=lacre-check-$$
if docker compose version >/dev/null 2>&1; then program=(docker compose); else program=(docker-compose); fi
user=65532:65532
[ "$(id -u)" -eq 0 ] || user=$(id -u):$(id -g)
organisations=(authority institute operator university)
declare -A address roles=([authority]="replica,approval,feeder" [institute]="replica,endorser,mirror"
  [operator]="replica,endorser,gateway" [university]="replica,endorser,site")
dir=/var/lib/lacre # inside the containers

say() { printf '\n== %s (%d s)\n' "$*" "$SECONDS"; }
fail() { echo "$*" >&2 && return 1; }
quietly() { "$@" >said 2>&1 || { cat said >&2; return 1; }; }
compose() { (cd "$1" && "${program[@]}" --project-name "$drill-$1" "${@:2}"); } # compose ORGANISATION ARGUMENTS...
at() { compose "$1" run --rm -T lacre "${@:2}" </dev/null; }                    # at ORGANISATION ARGUMENTS...
containers() { # containers ORGANISATION [SERVICE]
  docker ps --all --quiet --filter "label=com.docker.compose.project=$drill-$1" \
    --filter "label=com.docker.compose.service${2:+=$2}"
}
everything() { for o in "${organisations[@]}"; do containers "$o"; done; }
inspect() { docker inspect --format "{{$2}}" "$1"; }
own() { [ "$(id -u)" -ne 0 ] || chown -R "$user" "$@"; }
send() { # send FROM TO FILES...: copies files to another organisation
  (cd "$1/files" && cp -R "${@:3}" "../../$2/files/")
  own "$2/files"
}
soon() { # soon COMMAND...: repeats the command until it succeeds
  local deadline=$((SECONDS + 180))
  until "$@"; do
    [ "$SECONDS" -lt "$deadline" ] || fail "still fails after 180 s: $*"
    sleep 1
  done
}
healthy() { [ "$(inspect "$1" .State.Status) $(inspect "$1" .State.Health.Status)" = "running healthy" ]; }
restarted() { [ "$(inspect "$1" .RestartCount)" -ge "$2" ]; }
exited() { [ "$(docker inspect --format '{{.State.Status}} {{.State.ExitCode}}' "$1")" = "restarting $2" ]; }
passes=0
measure() { # measure N [FLAGS]: N vehicles pass the operator's meter
  quietly at operator meter simulate north --network $dir --passes "$1" --seed $((passes + 1)) "${@:2}"
  passes=$((passes + $1))
  echo "$passes vehicles passed, each has its receipt"
}
missing() { # missing REPLICA: doctor and status both report it
  if at operator doctor --network $dir >doctor.txt 2>&1; then fail "doctor finds nothing wrong without $1"; fi
  grep -A 1 -E "^fail +$1 +port" doctor.txt
  if at operator status --network $dir >status.txt 2>&1; then fail "status finds no problem without $1"; fi
  grep -E "^$1 +SILENT" status.txt
}

finish() {
  status=$?
  trap - EXIT ERR INT TERM
  set +e
  for container in $(everything); do
    [ "$status" -eq 0 ] || { inspect "$container" .Name && docker logs --tail 5 "$container"; } >&2
  done
  everything | xargs -r docker rm --force >/dev/null
  docker network ls --quiet --filter "name=^$drill-" | xargs -r docker network rm >/dev/null
  rm -rf "$work"
  if [ "$status" -eq 0 ]; then echo "all checks passed, $SECONDS s"; else echo "FAILED (exit $status), $SECONDS s" >&2; fi
  exit "$status"
}
trap 'echo "line $LINENO: $BASH_COMMAND" >&2' ERR
trap finish EXIT
trap 'exit 130' INT TERM

say "0. each image has the certificates of public authorities"
for image in lacre-ledger lacre-compute lacre-ingest lacre-approval lacre-public lacre-mirror lacre; do
  created=$(docker create --label "com.docker.compose.project=$drill-authority" --label com.docker.compose.service \
    "$image:$tag")
  docker cp "$created:/etc/ssl/certs/ca-certificates.crt" authorities.pem
  docker rm "$created" >/dev/null
  authorities=$(grep -c -F -e '-----BEGIN CERTIFICATE-----' authorities.pem)
  echo "$image: $authorities authorities"
done

say "1. each organisation sets up its project and makes its keys"
for o in "${organisations[@]}"; do
  # An empty bridge gives this machine an address for the organisation's ports.
  docker network create "$drill-address-$o" >/dev/null
  address[$o]=$(docker network inspect --format '{{(index .IPAM.Config 0).Gateway}}' "$drill-address-$o")
  mkdir -p "$o/lacre" "$o/files"
  own "$o/lacre" "$o/files"
  cp "$file" "$o/"
  printf '%s\n' "ORG=$o" "COMPOSE_PROFILES=${roles[$o]}" "LACRE_TAG=$tag" "LACRE_ADDRESS=${address[$o]}" \
    "LACRE_SITE_ADDRESS=${address[$o]}" "LACRE_DIR=$work/$o/lacre" "LACRE_USER=$user" >"$o/.env"
  nodes=(--replica "${address[$o]}")
  [[ ${roles[$o]} != *endorser* ]] || nodes+=(--endorser "${address[$o]}")
  [[ ${roles[$o]} != *gateway* ]] || nodes+=(--gateway "${address[$o]}")
  [[ ${roles[$o]} != *approval* ]] || nodes+=(--approval-service "${address[$o]}")
  [[ ${roles[$o]} != *site* ]] || nodes+=(--site=:7441 --behind-proxy)
  [[ ${roles[$o]} != *mirror* ]] || nodes+=(--mirror)
  quietly at "$o" init $dir --organisation "$o" "${nodes[@]}"
  cp "$o/lacre/$o.member" authority/files/
done
quietly "$lacre" key new authority/files/maker.pem
inspection=$("$lacre" key new authority/files/inspection.pem | awk '/^public key/ {print $3}')
mirror=institute/lacre/nodes/mirror
quietly "$lacre" key show $mirror/observer.pem --public-out authority/files/mirror.pub
own authority/files

say "2. one drafts, each signs, one assembles, each sets up its nodes"
quietly at authority network draft "${organisations[@]/%/.member}" --name roads.example \
  ${ORDERING:+--ordering "$ORDERING"} --notified-body "inspection=$inspection" --observer mirror=mirror.pub --out draft
id=$(awk '$1 == "id" {print $2}' said)
for o in "${organisations[@]}"; do
  [ "$o" = authority ] || send authority "$o" draft
  quietly at "$o" network sign draft --key "$dir/keys/$o.pem" --member "$dir/$o.member" --digest "$id" --out "$o.sig"
  [ "$o" = authority ] || send "$o" authority "$o.sig"
done
quietly at authority network assemble draft "${organisations[@]/%/.sig}" --out network
pin=$(awk '$1 == "trust" {print $3}' said)
for o in "${organisations[@]}"; do
  [ "$o" = authority ] || send authority "$o" network
  quietly at "$o" init $dir --network network --network-id "$id"
done
# The authority's URL is the feeder's own, which refuses the request.
quietly at authority init $dir --feeder=:7451 --tsa http://127.0.0.1:7451/ --authorities $dir/ca/authority.crt
sed -i -e 's/127.0.0.1:7443/site:7443/' -e 's/public: false/public: true/' university/lacre/nodes/site/config.yaml
asked() { [[ $(docker logs "$1" 2>&1) == *"a time stamp was not obtained"* ]]; } # so it has a certified checkpoint

say "3. four projects start; every container becomes healthy, and mounts only its own node"
for o in "${organisations[@]}"; do quietly compose "$o" up --detach; done
for o in "${organisations[@]}"; do
  for role in ${roles[$o]//,/ }; do
    container=$(containers "$o" "$role")
    if [ "$role" = feeder ]; then soon asked "$container"; else soon healthy "$container"; fi
    for source in $(docker inspect --format '{{range .Mounts}}{{.Source}} {{end}}' "$container"); do
      [[ $source == "$work/$o/lacre/"@(genesis|"$role"|nodes/"$role"|nodes/"$role-$o") ]] || fail "$o's $role mounts $source"
    done
    echo "$o's $role is healthy"
  done
done
quietly at operator network wait $dir

say "4. an algorithm is approved and installed, a meter registered"
sign() { # sign FILE KEY OUT, at the authority
  quietly at authority statement sign "$1" --key "$2" --out "$3" \
    --digest "$("$lacre" statement show "authority/files/$1" --digest)"
}
quietly at authority module test --out report.json
quietly at authority approval draft --network $dir --notified-body inspection --manufacturer Maker --manufacturer-key maker.pem \
  --test-report report.json --require 2 --of institute --of operator --of university --out approval.json
sign approval.json inspection.pem half.dsse
sign half.dsse maker.pem approval.dsse
quietly at authority statement submit approval.dsse --network $dir
quietly at operator module install speed --network $dir
quietly at operator meter keygen north --network $dir
quietly at operator meter register north --network $dir --draft north.json \
  --table none --rate 1000 --channels 2 --spacing 2000 --parameter channel_delay=0
send operator authority north.json
sign north.json inspection.pem north.dsse
quietly at authority statement submit north.dsse --network $dir

say "5. it measures, the mirror follows, and a replica is backed up through its admin port"
measure 10
soon grep -r -q -F --include 'lacre.db*' north $mirror
at university doctor --network $dir >doctor.txt 2>&1 || cat doctor.txt
grep -E '^ok +site +ready' doctor.txt
replica=$(containers institute replica)
quietly docker run --rm --network "container:$replica" --user "$user" --volume "$work/institute/files:/files" \
  "lacre:$tag" ledger backup --ledger 127.0.0.1:7403 --out /files/backup
quietly docker run --rm --network "container:$(containers university replica)" --user "$user" \
  --volume "$work/university/lacre:$dir" --volume "$work/university/files:/files" \
  "lacre:$tag" network backup $dir --out /files/machine
if grep 'not compared' said; then fail "the backup did not reach the network"; fi
quietly at university network restore machine --out restored
cmp university/{lacre,files/restored}/nodes/replica-university/cosigner.pem

say "6. the university is cut off; the others continue"
for container in $(containers university); do docker network disconnect "$drill-university_default" "$container"; done
measure 10
missing replica-university

say "7. it comes back, and catches up"
for container in $(containers university); do docker network connect "$drill-university_default" "$container"; done
quietly at operator network wait $dir
measure 5

say "8. a replica reloads its configuration, crashes, and is restarted automatically"
quietly compose institute kill -s HUP replica
reloaded() { [[ $(docker logs "$replica" 2>&1) == *"configuration reloaded"* ]]; }
soon reloaded
kill -KILL "$(inspect "$replica" .State.Pid)" # "docker kill" would count as a deliberate stop
soon restarted "$replica" 1
soon healthy "$replica"
quietly at operator network wait $dir
measure 5

say "9. a replica with data loss stays silent across restarts, even when the damage can no longer be found"
data=institute/lacre/nodes/replica-institute/data
segment=$data/store/segments/0000000001.seg
quietly compose institute stop replica
cp $segment intact.seg
truncate --size 200 $segment
quietly compose institute up --detach replica
soon exited "$replica" 4
cat $data/store/STOPPED
cat intact.seg >$segment
digests() { find $data -type f -exec sha256sum {} + | sort; }
before=$(digests)
soon restarted "$replica" $(($(inspect "$replica" .RestartCount) + 2))
measure 5
missing replica-institute
soon exited "$replica" 4
[ "$(digests)" = "$before" ] || fail "a restart changed the data directory"
docker logs --tail 1 "$replica" 2>&1 | grep -F 'until an operator has acted'
echo "restarted $(inspect "$replica" .RestartCount) times"

say "10. the operator replaces its data directory, and it signs again"
quietly compose institute stop replica
mv $data institute/files/damaged
quietly at institute ledger join $dir/nodes/replica-institute/config.yaml --network-id "$id"
quietly compose institute up --detach replica
soon healthy "$replica"
soon at operator network wait $dir --timeout 5s # the replica is quiet for some blocks (rule C7)

say "11. the authority's replica is lost; the quorum now needs the rebuilt one"
lost=$(containers authority replica)
docker rm --force "$lost" >/dev/null
measure 10
missing replica-authority

say "12. every receipt, with nothing but the pinned trust bundle; the whole ledger"
receipts=(operator/lacre/meters/north/outbox/receipts/*.receipt)
[ "${#receipts[@]}" -eq "$passes" ] || fail "${#receipts[@]} receipts, $passes vehicles passed"
for receipt in "${receipts[@]}"; do
  quietly "$lacre" receipt verify "$receipt" --trust university/files/network/trust --pin "$pin" --strict=false
done
echo "$passes receipts verified"
quietly at university audit --network $dir
tail -n 1 said

say "13. all that runs stops cleanly"
for o in "${organisations[@]}"; do quietly compose "$o" stop; done
for container in $(everything); do
  state=$(docker inspect --format '{{.State.Status}} {{.State.ExitCode}}' "$container")
  [ "$state" = "exited 0" ] || fail "$(inspect "$container" .Name) is $state, want exited 0"
done
