# The nodes of one organisation: docs/operate/containers.md. `make compose` tests four organisations with this file.
#
# Settings, in the file .env beside this one:
#   ORG                 the organisation's id; its nodes have the default ids of `lacre init`, such as replica-ORG
#   COMPOSE_PROFILES    its roles, separated by commas: replica, endorser, gateway, approval, site, mirror, feeder
#   LACRE_TAG           the tag of the images (images.sh)
#   LACRE_ADDRESS       the address of this machine on which the nodes' ports are published; see lacre.sysctl
#   LACRE_SITE_ADDRESS  the same for the web site and the feeder, which serve plain HTTP; default 127.0.0.1
#   LACRE_DIR           the organisation's directory; default /var/lib/lacre
#   LACRE_USER          the owner of that directory; default 65532:65532
#
# Put local changes in compose.override.yaml. For example, a gateway whose evidence.store is a bucket needs the keys of
# the store, and the certificate of a private authority if the store has one. So does a replica for its cold.store.
#   services:
#     gateway:
#       environment: {AWS_ACCESS_KEY_ID: "...", AWS_SECRET_ACCESS_KEY: "...", SSL_CERT_FILE: /authority.pem}
#       volumes: ["/etc/lacre/authority.pem:/authority.pem:ro"]
# A site that publishes the feeder's checkpoint and time stamps needs their folder, which the feeder creates:
#     site:
#       volumes: [{type: bind, source: /var/lib/lacre/feeder/public, target: /var/lib/lacre/feeder/public, read_only: true}]

x-confined: &confined
  user: ${LACRE_USER:-65532:65532}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# Each service mounts only its own node's directory, and therefore sees no other key.
x-service: &service
  <<: *confined
  working_dir: /var/lib/lacre/nodes/node
  command: [--config, config.yaml]
  healthcheck:
    test: [CMD, /bin/lacre, --config, config.yaml, --probe]
    interval: 10s
    timeout: 10s
    start_period: 5m # a replica opens its admin port after its store
  # A restart is safe after every exit code: a replica that has lost data exits again without signing.
  restart: always
  stop_signal: SIGTERM # unless this is set, some engines take a SIGHUP for a request to stop, and restart no more
  stop_grace_period: 45s
  logging: {driver: json-file, options: {max-size: 20m, max-file: "5"}}

services:
  replica:
    <<: *service
    profiles: [replica]
    image: lacre-ledger:${LACRE_TAG:?}
    ports: ["${LACRE_ADDRESS:?}:7401:7401", "${LACRE_ADDRESS:?}:7402:7402"]
    volumes:
      - {type: bind, source: "${LACRE_DIR:-/var/lib/lacre}/nodes/replica-${ORG:?}", target: /var/lib/lacre/nodes/node}
      - {type: bind, source: "${LACRE_DIR:-/var/lib/lacre}/genesis", target: /var/lib/lacre/genesis, read_only: true}

  endorser:
    <<: *service
    profiles: [endorser]
    image: lacre-compute:${LACRE_TAG:?}
    ports: ["${LACRE_ADDRESS:?}:7411:7411"]
    volumes:
      - {type: bind, source: "${LACRE_DIR:-/var/lib/lacre}/nodes/endorser-${ORG:?}", target: /var/lib/lacre/nodes/node}

  gateway:
    <<: *service
    profiles: [gateway]
    image: lacre-ingest:${LACRE_TAG:?}
    ports: ["${LACRE_ADDRESS:?}:7421:7421"]
    volumes:
      - {type: bind, source: "${LACRE_DIR:-/var/lib/lacre}/nodes/gateway-${ORG:?}", target: /var/lib/lacre/nodes/node}

  approval:
    <<: *service
    profiles: [approval]
    image: lacre-approval:${LACRE_TAG:?}
    ports: ["${LACRE_ADDRESS:?}:7431:7431"]
    volumes:
      - {type: bind, source: "${LACRE_DIR:-/var/lib/lacre}/nodes/approval-${ORG:?}", target: /var/lib/lacre/nodes/node}

  site:
    <<: *service
    profiles: [site]
    image: lacre-public:${LACRE_TAG:?}
    ports: ["${LACRE_SITE_ADDRESS:-127.0.0.1}:7441:7441"]
    volumes:
      - {type: bind, source: "${LACRE_DIR:-/var/lib/lacre}/nodes/site", target: /var/lib/lacre/nodes/node}

  mirror:
    <<: *service
    profiles: [mirror]
    image: lacre-mirror:${LACRE_TAG:?}
    tmpfs: [/tmp]
    volumes:
      - {type: bind, source: "${LACRE_DIR:-/var/lib/lacre}/nodes/mirror", target: /var/lib/lacre/nodes/node}

  feeder:
    <<: *service
    profiles: [feeder]
    image: lacre:${LACRE_TAG:?}
    working_dir: /var/lib/lacre/feeder
    command: [witness, feed, --config, config.yaml]
    healthcheck: {disable: true} # `lacre status` checks its time stamps
    ports: ["${LACRE_SITE_ADDRESS:-127.0.0.1}:7451:7451"]
    volumes:
      - {type: bind, source: "${LACRE_DIR:-/var/lib/lacre}/feeder", target: /var/lib/lacre/feeder}

  # `docker compose run --rm lacre COMMAND` runs a command in the directory "files" beside this file.
  lacre:
    <<: *confined
    profiles: [command]
    image: lacre:${LACRE_TAG:?}
    working_dir: /files
    environment: {LACRE_INSTALLATION: compose} # the remedies of `lacre status` then name Compose's commands
    tmpfs: [/tmp]
    volumes:
      - {type: bind, source: "${LACRE_DIR:-/var/lib/lacre}", target: /var/lib/lacre}
      - {type: bind, source: ./files, target: /files}
