# Example configuration of lacre-mirror, written by `lacre config example mirror`: edit a copy, not this file.
# Replace each all-zero digest with the real one. Every key is a file of mode 0600 that only its service can read.

# $CONFIG_DIR stands for the directory of this file.
# the database to write to; set either sqlite or postgres
database:
  # file of an SQLite database; it is created if it does not exist
  sqlite: $CONFIG_DIR/lacre.db
  # URL without a password, such as postgres://mirror@db.example/lacre?sslmode=verify-full&passfile=/etc/lacre/mirror/pgpass
  postgres: ""
# file of the network's trust bundle; later configurations are verified from it
trust: $CONFIG_DIR/trust
# the ledger to mirror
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
# file of an observer's key (PEM); required unless the measurements are public
tls_key: ""
# earliest capture time to store, such as 2027-01-01; empty stores everything. It cannot be changed later
from: ""
# ids of the meters to store, where * matches any text; empty stores all meters
meters: []
# how long to keep a measurement after it was recorded, such as 400d; 0 keeps it permanently
keep: 0s
# whether to store notice codes; a code gives access to a measurement's raw signals
notice_codes: false
# metrics, profiles, health and version over HTTP, for the operator
admin:
  # host:port of metrics, profiles and health over plain HTTP, on loopback; empty means none
  listen: 127.0.0.1:7463
  # true allows a non-loopback address; callers are not authenticated, so protect it with a firewall
  public: false
# digests of recoveries that the network's organisations did not sign; the mirror holds no records for them
forged_recoveries: []
