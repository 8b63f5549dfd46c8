# Example configuration of lacre-ledger, written by `lacre config example ledger`: edit a copy, not this file.
# Replace each all-zero digest with the real one. Every key is a file of mode 0600 that only its service can read.

# this replica's id, as registered on the ledger
node_id: replica-a
# directory of the ledger and the ordering log
data_dir: /var/lib/lacre/ledger
# genesis file of the network
genesis: /etc/lacre/genesis
# file of the TLS key (PKCS#8 PEM, mode 0600)
tls_key: /etc/lacre/ledger/tls.pem
# file of a certificate chain of that key (PEM), for third-party TLS clients; empty: the node uses a self-signed one
tls_certificate: ""
# second TLS key, P-256, presented to clients that do not support Ed25519 (BoringSSL, Mbed TLS)
tls_p256:
  # file of the key (PKCS#8 PEM, mode 0600); empty: none
  key: /etc/lacre/ledger/tls-p256.pem
  # file of a certificate chain of that key (PEM); empty: the node uses a self-signed one
  certificate: /etc/lacre/ledger/tls-p256.crt
# file of the key that signs events
signing_key: /etc/lacre/ledger/signing.pem
# file of the key that cosigns checkpoints
cosigner_key: /etc/lacre/ledger/cosigner.pem
# file of the key that signs checkpoints as the log
log_key: /etc/lacre/ledger/log.pem
# the gRPC server
server:
  # host:port to listen on; port 0 takes a free one
  listen: :7401
  # largest request or answer; 0 means the service's own default
  max_message_bytes: 0
  # concurrent calls on one connection; 0 means 1024
  max_streams: 0
  # deadline of a unary call that sets none; 0 means 30s
  unary_timeout: 0s
  # time for calls in flight when stopping; 0 means 10s
  stop_grace: 0s
  # true hides the list of methods (gRPC reflection)
  without_reflection: false
# host:port of the ordering engine's own transport
raft_listen: :7402
# public access to the certified log over HTTP (C2SP tlog-tiles)
tiles:
  # host:port of the public HTTP server; empty serves no tiles
  listen: ""
  # file of a PEM certificate chain for HTTPS; empty means plain HTTP, which is safe because clients verify the content
  certificate: ""
  # file of the PEM key of that certificate; both are read again when they change
  key: ""
# true for replicas on one machine: short election time-outs
loopback: false
# addresses of the other replicas
peers:
  - # its id, as registered on the ledger
    node_id: replica-b
    # host:port of its gRPC server
    address: replica-b.example:7401
    # host:port of its ordering engine
    raft_address: replica-b.example:7402
    # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal: trusted until this replica's ledger has the node's registration; empty for a node of the genesis file
    spki: ""
  - # its id, as registered on the ledger
    node_id: replica-c
    # host:port of its gRPC server
    address: replica-c.example:7401
    # host:port of its ordering engine
    raft_address: replica-c.example:7402
    # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal: trusted until this replica's ledger has the node's registration; empty for a node of the genesis file
    spki: ""
  - # its id, as registered on the ledger
    node_id: replica-d
    # host:port of its gRPC server
    address: replica-d.example:7401
    # host:port of its ordering engine
    raft_address: replica-d.example:7402
    # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal: trusted until this replica's ledger has the node's registration; empty for a node of the genesis file
    spki: ""
# time between blocks while the network is busy, at most 500ms; 0 means 200ms, and a negative value turns pacing off. Use one value on all gateways and replicas
block_interval: 200ms
# size at which a file of records and raw vectors is full, and is packed in the background; 0: 64 MiB
segment_bytes: 0
# where raw vectors of old segments are kept; with records: true, their records too
cold:
  # a directory, or the URL of a bucket such as s3://NAME?region=R&prefix=ID/ (keys in the environment or in ~/.aws), dedicated to this replica; empty: all raw vectors stay on the local disk
  store: ""
  # age, in ledger time, at which raw vectors and records move to cold storage; 0 means 2160h (90 days)
  after: 0s
  # true: old records move too, with their part of the index, once the network is at record version 5. Earlier releases then refuse the data directory
  records: false
  # time limit of one request to cold storage; 0 means 30s
  timeout: 0s
  # time within which every object in cold storage is read and compared with its digest, at least 10m; 0 means 2160h (90 days)
  check_period: 2160h0m0s
# handling of raw vectors that have expired under a decision on the ledger
expiry:
  # true: permanently delete raw vectors that have expired under a decision on the ledger, one packed segment at a time; false: this replica keeps them
  drop: false
  # true: their objects in cold storage are deleted too; false: they remain but are no longer read
  delete_cold: false
# metrics, profiles, health and version over HTTP, for the operator
admin:
  # host:port of metrics, profiles and health over plain HTTP, on loopback; empty means none
  listen: 127.0.0.1:7403
  # true allows a non-loopback address; callers are not authenticated, so protect it with a firewall
  public: false
# traces of measurements, to an OpenTelemetry collector
tracing:
  # host:port of an OpenTelemetry collector (OTLP over gRPC); empty sends nothing
  endpoint: ""
  # true connects without TLS, such as to a collector on this machine
  plaintext: false
  # file of the CA certificates (PEM) that verify the collector; empty: the system roots
  ca: ""
  # file of a client certificate chain (PEM) to present to the collector; empty presents none
  certificate: ""
  # file of that certificate's key (PEM)
  key: ""
  # share of the measurements to trace, up to 1; 0 means 0.01. Nodes with the same ratio trace the same measurements
  ratio: 0
