# Example configuration of lacre-compute, written by `lacre config example compute`: edit a copy, not this file.
# Replace each all-zero digest with the real one. Every key is a file of mode 0600 that only its service can read.

# this endorser's id, as registered on the ledger
node_id: endorser-b
# file of the TLS key (PKCS#8 PEM, mode 0600)
tls_key: /etc/lacre/compute/tls.pem
# file of a certificate chain of that key (PEM), for third-party TLS clients; empty: the node uses a self-signed one
tls_certificate: ""
# second TLS key, P-256, presented to clients that do not support Ed25519 (BoringSSL, Mbed TLS)
tls_p256:
  # file of the key (PKCS#8 PEM, mode 0600); empty: none
  key: /etc/lacre/compute/tls-p256.pem
  # file of a certificate chain of that key (PEM); empty: the node uses a self-signed one
  certificate: /etc/lacre/compute/tls-p256.crt
# file of the key that signs endorsements and events
signing_key: /etc/lacre/compute/signing.pem
# directory of the installed modules
modules: /var/lib/lacre/compute/modules
# largest share of this machine's CPU for repeating results on the interpreter, above 0 to 1; 0 means 0.05. Endorsers on one machine share it
repeat_share: 0
# the gRPC server
server:
  # host:port to listen on; port 0 takes a free one
  listen: :7411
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
# the ledger to follow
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
  state: /var/lib/lacre/compute/ledger.state
# metrics, profiles, health and version over HTTP, for the operator
admin:
  # host:port of metrics, profiles and health over plain HTTP, on loopback; empty means none
  listen: 127.0.0.1:7413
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
# true: never compile a module; safer, but much slower
interpreter_only: false
