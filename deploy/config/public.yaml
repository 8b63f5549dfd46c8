# Example configuration of lacre-public, written by `lacre config example public`: edit a copy, not this file.
# Replace each all-zero digest with the real one. Every key is a file of mode 0600 that only its service can read.

# $CONFIG_DIR stands for the directory of this file.
# the HTTP server
server:
  # host:port to listen on; port 0 picks a free one
  listen: 127.0.0.1:7441
  # file of a certificate chain (PEM) for the site's host name; empty: plain HTTP, on loopback or behind a reverse proxy
  tls_certificate: ""
  # file of the certificate's key (PEM)
  tls_key: ""
  # true if all requests come from a reverse proxy that terminates TLS: allows plain HTTP on any address, and limits visitors by X-Forwarded-For
  behind_proxy: false
# the ledger to show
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
  state: $CONFIG_DIR/ledger.state
# directory of the daily files that lacre daily writes, for the statistics; empty: none
daily: /var/lib/lacre/daily
# the feeder's public directory, with its checkpoint and time stamps; empty: none
witnesses: ""
# directory with another build of the in-browser verifier, for development; empty: the built-in one
verifier: ""
# metrics, profiles, health and version over HTTP, for the operator
admin:
  # host:port of metrics, profiles and health over plain HTTP, on loopback; empty means none
  listen: 127.0.0.1:7443
  # true allows a non-loopback address; callers are not authenticated, so protect it with a firewall
  public: false
# endorsers that supply public modules for the check page
endorsers:
  - # host:port of the endorser's gRPC server
    address: endorser-b.example:7411
    # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal
    spki: "0000000000000000000000000000000000000000000000000000000000000000"
  - # host:port of the endorser's gRPC server
    address: endorser-c.example:7411
    # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal
    spki: "0000000000000000000000000000000000000000000000000000000000000000"
  - # host:port of the endorser's gRPC server
    address: endorser-d.example:7411
    # SHA-256 of its TLS key's SubjectPublicKeyInfo, in hexadecimal
    spki: "0000000000000000000000000000000000000000000000000000000000000000"
