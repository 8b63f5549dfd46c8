# The nodes of the four organisations in docs/operate/deploy.md. Each organisation has a separate network, and a
# backbone connects them. `make compose` tests founding, measuring, a partition and the loss of a node. To
# deploy, an organisation copies its services and its network from this file, and replaces the backbone with its real
# connection to the others.
#
# LACRE_DIR holds each organisation's directory as `lacre init` wrote it. Containers mount it at the same path,
# because configurations use absolute paths. Each container sees only its own node's directory and the genesis file,
# and therefore no other node's keys. LACRE_USER owns the files. LACRE_TAG is the images' tag (images.sh).
#
# A gateway whose evidence.store, or a replica whose cold.store, is a bucket gets the keys of the store, and the
# certificate of a private authority if the store has one:
#     environment: {AWS_ACCESS_KEY_ID: "...", AWS_SECRET_ACCESS_KEY: "...", SSL_CERT_FILE: /authority.pem}
#     volumes: ["/etc/lacre/authority.pem:/authority.pem:ro"]

x-service: &service
  # No automatic restart: compose cannot treat exit code 4 (DATA_LOSS) specially, and a node must not be restarted
  # after it without investigation. systemd can (deploy/systemd), as can an orchestrator that checks exit codes.
  restart: "no"
  user: ${LACRE_USER:-65532:65532}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 45s
  dns_opt: ["timeout:1", "attempts:1"] # fail quickly for a name that the engine does not know because its node is gone

services:
  replica-authority:
    <<: *service
    image: lacre-ledger:${LACRE_TAG:-latest}
    command: ["-config", "${LACRE_DIR:?}/authority/nodes/replica-authority/config.yaml"]
    networks: [authority, backbone]
    volumes:
      - ${LACRE_DIR:?}/authority/nodes/replica-authority:${LACRE_DIR:?}/authority/nodes/replica-authority
      - ${LACRE_DIR:?}/authority/genesis:${LACRE_DIR:?}/authority/genesis:ro

  approval-authority:
    <<: *service
    image: lacre-approval:${LACRE_TAG:-latest}
    command: ["-config", "${LACRE_DIR:?}/authority/nodes/approval-authority/config.yaml"]
    networks: [authority, backbone]
    volumes:
      - ${LACRE_DIR:?}/authority/nodes/approval-authority:${LACRE_DIR:?}/authority/nodes/approval-authority

  replica-institute:
    <<: *service
    image: lacre-ledger:${LACRE_TAG:-latest}
    command: ["-config", "${LACRE_DIR:?}/institute/nodes/replica-institute/config.yaml"]
    networks: [institute, backbone]
    volumes:
      - ${LACRE_DIR:?}/institute/nodes/replica-institute:${LACRE_DIR:?}/institute/nodes/replica-institute
      - ${LACRE_DIR:?}/institute/genesis:${LACRE_DIR:?}/institute/genesis:ro

  endorser-institute:
    <<: *service
    image: lacre-compute:${LACRE_TAG:-latest}
    command: ["-config", "${LACRE_DIR:?}/institute/nodes/endorser-institute/config.yaml"]
    networks: [institute, backbone]
    volumes:
      - ${LACRE_DIR:?}/institute/nodes/endorser-institute:${LACRE_DIR:?}/institute/nodes/endorser-institute

  replica-operator:
    <<: *service
    image: lacre-ledger:${LACRE_TAG:-latest}
    command: ["-config", "${LACRE_DIR:?}/operator/nodes/replica-operator/config.yaml"]
    networks: [operator, backbone]
    volumes:
      - ${LACRE_DIR:?}/operator/nodes/replica-operator:${LACRE_DIR:?}/operator/nodes/replica-operator
      - ${LACRE_DIR:?}/operator/genesis:${LACRE_DIR:?}/operator/genesis:ro

  endorser-operator:
    <<: *service
    image: lacre-compute:${LACRE_TAG:-latest}
    command: ["-config", "${LACRE_DIR:?}/operator/nodes/endorser-operator/config.yaml"]
    networks: [operator, backbone]
    volumes:
      - ${LACRE_DIR:?}/operator/nodes/endorser-operator:${LACRE_DIR:?}/operator/nodes/endorser-operator

  gateway-operator:
    <<: *service
    image: lacre-ingest:${LACRE_TAG:-latest}
    command: ["-config", "${LACRE_DIR:?}/operator/nodes/gateway-operator/config.yaml"]
    networks: [operator, backbone]
    volumes:
      - ${LACRE_DIR:?}/operator/nodes/gateway-operator:${LACRE_DIR:?}/operator/nodes/gateway-operator

  replica-university:
    <<: *service
    image: lacre-ledger:${LACRE_TAG:-latest}
    command: ["-config", "${LACRE_DIR:?}/university/nodes/replica-university/config.yaml"]
    networks: [university, backbone]
    volumes:
      - ${LACRE_DIR:?}/university/nodes/replica-university:${LACRE_DIR:?}/university/nodes/replica-university
      - ${LACRE_DIR:?}/university/genesis:${LACRE_DIR:?}/university/genesis:ro

  endorser-university:
    <<: *service
    image: lacre-compute:${LACRE_TAG:-latest}
    command: ["-config", "${LACRE_DIR:?}/university/nodes/endorser-university/config.yaml"]
    networks: [university, backbone]
    volumes:
      - ${LACRE_DIR:?}/university/nodes/endorser-university:${LACRE_DIR:?}/university/nodes/endorser-university

  # The university runs the public web site, configured in site/config.yaml (docs/operate/deploy.md#run-the-web-site).
  site-university:
    <<: *service
    image: lacre-public:${LACRE_TAG:-latest}
    command: ["-config", "${LACRE_DIR:?}/university/nodes/site/config.yaml"]
    networks: [university, backbone]
    volumes:
      - ${LACRE_DIR:?}/university/nodes/site:${LACRE_DIR:?}/university/nodes/site

# No ports are published here. A network that spans machines must publish them (docs/reference/ports.md).
networks:
  authority: {internal: true}
  institute: {internal: true}
  operator: {internal: true} # its meters are here too
  university: {internal: true}
  backbone: {internal: true}
