version: v2
modules:
  - path: proto
lint:
  use:
    - STANDARD
    - COMMENTS
breaking:
  use:
    - FILE
  # Release 0.7.0, the baseline, has ReplicaService.Cosign and its response, but calls it only on earlier replicas.
  # Remove this exception when the baseline is next recorded.
  ignore_only:
    RPC_NO_DELETE:
      - proto/lacre/replica/v1/replica.proto
    MESSAGE_NO_DELETE:
      - proto/lacre/replica/v1/replica.proto
