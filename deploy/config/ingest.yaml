# Example configuration of lacre-ingest, written by `lacre config example ingest`: edit a copy, not this file.
# Digests of zeros are for you to fill in. Every key is a file of mode 0600 that its service alone can read.

# this gateway's id, as registered on the ledger
node_id: gateway-a
# file of the TLS key (PKCS#8 PEM, mode 0600)
tls_key: /etc/lacre/ingest/tls.pem
# file of a certificate chain of that key (PEM), for other people's TLS tools; empty: the node signs one itself
tls_certificate: ""
# second TLS key, P-256, shown to clients that cannot check Ed25519 (BoringSSL, Mbed TLS)
tls_p256:
  # file of the key (PKCS#8 PEM, mode 0600); empty: none
  key: /etc/lacre/ingest/tls-p256.pem
  # file of a certificate chain of that key (PEM); empty: the node signs one itself
  certificate: /etc/lacre/ingest/tls-p256.crt
# file of the key that signs events
signing_key: /etc/lacre/ingest/signing.pem
# the gRPC server
server:
  # host:port to listen on; port 0 takes a free one
  listen: :7421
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
# the ledger to follow and submit to
ledger:
  # digest of the genesis configuration, in hexadecimal: the root of all trust
  network_id: "0000000000000000000000000000000000000000000000000000000000000000"
  # replicas to ask, in order of preference
  replicas:
    - # host:port of the replica's gRPC server
      address: replica-a.example:7401
      # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal
      spki: "0000000000000000000000000000000000000000000000000000000000000000"
    - # host:port of the replica's gRPC server
      address: replica-b.example:7401
      # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal
      spki: "0000000000000000000000000000000000000000000000000000000000000000"
    - # host:port of the replica's gRPC server
      address: replica-c.example:7401
      # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal
      spki: "0000000000000000000000000000000000000000000000000000000000000000"
    - # host:port of the replica's gRPC server
      address: replica-d.example:7401
      # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal
      spki: "0000000000000000000000000000000000000000000000000000000000000000"
  # file that saves the verified state, so that the next start continues from it; empty: nothing is saved
  state: /var/lib/lacre/ingest/ledger.state
# the contracted endorsers
endorsers:
  - # its id, as registered on the ledger
    node_id: endorser-b
    # host:port of its gRPC server
    address: endorser-b.example:7411
    # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal
    spki: "0000000000000000000000000000000000000000000000000000000000000000"
  - # its id, as registered on the ledger
    node_id: endorser-c
    # host:port of its gRPC server
    address: endorser-c.example:7411
    # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal
    spki: "0000000000000000000000000000000000000000000000000000000000000000"
  - # its id, as registered on the ledger
    node_id: endorser-d
    # host:port of its gRPC server
    address: endorser-d.example:7411
    # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal
    spki: "0000000000000000000000000000000000000000000000000000000000000000"
# time between batches while the gateway is busy, at most 500ms; 0 means 200ms, and a negative value turns pacing off. Use one value on all gateways and replicas
block_interval: 200ms
# where sealed evidence is kept
evidence:
  # a directory, or the URL of a bucket such as s3://NAME?region=R (keys in the environment or in ~/.aws); empty: none is kept
  store: /var/lib/lacre/ingest/evidence
  # largest sealed piece; 0 means 64 MiB
  max_bytes: 0
  # how long evidence that no record names is kept; 0 means 2160h (90 days), the least is twice the network's lateness limit, and a negative value keeps all
  collect_after: 0s
# metrics, profiles, health and version over HTTP, for the operator
admin:
  # host:port of metrics, profiles and health over plain HTTP, on loopback; empty means none
  listen: 127.0.0.1:7423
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
