# Example configuration of lacre-feeder, written by `lacre config example feeder`: edit a copy, not this file.
# Replace each all-zero digest with the real one. Every key is a file of mode 0600 that only its service can read.

# $CONFIG_DIR stands for the directory of this file.
# the feeder's directory; it publishes in the folder public there
dir: $CONFIG_DIR
# file of the network's trust bundle; later configurations are verified from it
trust: /var/lib/lacre/trust
# the ledger whose checkpoints are cosigned and time-stamped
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
# the witnesses that cosign checkpoints; all empty: none
witnesses:
  # file that names the feeder's key and the witnesses (C2SP tlog-policy)
  policy: ""
  # file of the feeder's key, Ed25519
  key: ""
  # file with the passphrase of an encrypted key
  passphrase_file: ""
  # instead of key: command line of an external signer, such as for an HSM
  signer: ""
# the time-stamping authorities; all empty: none
timestamps:
  # URLs of the authorities (RFC 3161), without passwords
  urls: []
  # private file with one more URL per line, for URLs with a password
  url_file: ""
  # file of the authorities' root certificates (PEM)
  authorities: ""
  # sha256, sha384 or sha512; empty means sha256
  hash: ""
  # how often to obtain a time stamp; 0 means daily
  every: 0s
# how often to ask the replicas and the witnesses; 0 means 1m
every: 1m0s
# host:port on which to serve the folder public and the metrics of time stamps, over plain HTTP; empty means none
listen: 127.0.0.1:7451
# metrics, profiles, health and version over HTTP, for the operator
admin:
  # host:port of metrics, profiles and health over plain HTTP, on loopback; empty means none
  listen: 127.0.0.1:7453
  # true allows a non-loopback address; callers are not authenticated, so protect it with a firewall
  public: false
