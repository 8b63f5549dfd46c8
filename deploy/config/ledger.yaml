# Example configuration of lacre-ledger, written by `lacre config example ledger`: edit a copy, not this file.
# Digests of zeros are for you to fill in. Every key is a file of mode 0600 that its service alone can read.

# this replica's id, as registered on the ledger
node_id: replica-a
# directory of the ledger and the ordering log
data_dir: /var/lib/lacre/ledger
# genesis file of the network
genesis: /etc/lacre/genesis
# file of the TLS key (PKCS#8 PEM, mode 0600)
tls_key: /etc/lacre/ledger/tls.pem
# file of a certificate chain of that key (PEM), for other people's TLS tools; empty: the node signs one itself
tls_certificate: ""
# second TLS key, P-256, shown to clients that cannot check Ed25519 (BoringSSL, Mbed TLS)
tls_p256:
  # file of the key (PKCS#8 PEM, mode 0600); empty: none
  key: /etc/lacre/ledger/tls-p256.pem
  # file of a certificate chain of that key (PEM); empty: the node signs one itself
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
# the certified log for everybody, over HTTP (C2SP tlog-tiles)
tiles:
  # host:port of the public HTTP side; empty serves no tiles
  listen: ""
  # file of a PEM certificate chain for HTTPS; empty means plain HTTP: what is served authenticates itself
  certificate: ""
  # file of the PEM key of that certificate; both are read again when they change
  key: ""
# true for replicas on one machine: short election time-outs
loopback: false
# where the other replicas are
peers:
  - # its id, as registered on the ledger
    node_id: replica-b
    # host:port of its gRPC server
    address: replica-b.example:7401
    # host:port of its ordering engine
    raft_address: replica-b.example:7402
    # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal: accepted until the ledger of this replica knows the node; empty for a node of the genesis file
    spki: ""
  - # its id, as registered on the ledger
    node_id: replica-c
    # host:port of its gRPC server
    address: replica-c.example:7401
    # host:port of its ordering engine
    raft_address: replica-c.example:7402
    # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal: accepted until the ledger of this replica knows the node; empty for a node of the genesis file
    spki: ""
  - # its id, as registered on the ledger
    node_id: replica-d
    # host:port of its gRPC server
    address: replica-d.example:7401
    # host:port of its ordering engine
    raft_address: replica-d.example:7402
    # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal: accepted until the ledger of this replica knows the node; empty for a node of the genesis file
    spki: ""
# time between blocks while the network is busy, at most 500ms; 0 means 200ms, and a negative value turns pacing off. Use one value on all gateways and replicas
block_interval: 200ms
# size at which a file of records and raw vectors is full, and is packed in the background; 0: 64 MiB
segment_bytes: 0
# where raw vectors of old segments are kept
cold:
  # a directory, or the URL of a bucket such as s3://NAME?region=R&prefix=ID/ (keys in the environment or in ~/.aws), of this replica alone; empty: none, all are kept here
  store: ""
  # age of raw vectors, by the ledger's own time, from which they move; 0 means 2160h (90 days)
  after: 0s
  # how long one request to it may take; 0 means 30s
  timeout: 0s
# what becomes of raw vectors that expired by a decision on the ledger
expiry:
  # true: raw vectors that a decision on the ledger allows to drop are dropped, a whole packed segment at a time, and cannot be brought back; false: this replica keeps them
  drop: false
  # true: their objects in cold storage are deleted too; false: they stay there, and nothing reads them any more
  delete_cold: false
# metrics, profiles, health and version over HTTP, for the operator
admin:
  # host:port of metrics, profiles and health over plain HTTP, on loopback; empty means none
  listen: 127.0.0.1:7403
  # true allows an address that other machines reach; callers are not authenticated, so put a firewall before it
  public: false
# traces of measurements, to an OpenTelemetry collector
tracing:
  # host:port of an OpenTelemetry collector (OTLP over gRPC); empty sends nothing
  endpoint: ""
  # true connects without TLS, such as to a collector on this machine
  plaintext: false
  # file of the certificates (PEM) that may sign the collector's; empty: the system's
  ca: ""
  # file of a certificate chain (PEM) to show to the collector; empty shows none
  certificate: ""
  # file of that certificate's key (PEM)
  key: ""
  # share of the measurements to trace, up to 1; 0 means 0.01. Nodes of one ratio trace the same ones
  ratio: 0
