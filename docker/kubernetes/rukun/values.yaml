# Nodes of the cluster. They join and leave as this number changes, also with `kubectl scale`.
# An odd number is best, and 7 is the most.
replicas: 3

image:
  name: rukun
  tag: 0.2.0
  pullPolicy: IfNotPresent

# Settings of rukund (docs/reference/configuration.md), by their names without "--": {log-format: json}
# The chart itself sets name, peers, the addresses, admin-token, tls-cert, tls-key and tls-ca.
settings: {}

storage:
  size: 10Gi
  class: "" # empty: the cluster's default

resources:
  requests: {cpu: 250m, memory: 512Mi}
  limits: {memory: 2Gi}

# preferred or required: whether two nodes may share a machine when there is no other place.
antiAffinity: preferred

tls:
  # A secret with tls.crt, tls.key and ca.crt. Empty: plaintext, for a trusted network only.
  # TLS also needs adminTokenSecret, or settings: {tls-clients: named}.
  secret: ""
  # Instead of secret: a cert-manager issuer, which creates the secret RELEASE-tls.
  issuer: ""
  issuerKind: Issuer

# A secret whose key `token` has a token NAME.SECRET that administers. Needed once there are tokens.
adminTokenSecret: ""

backup:
  enabled: false
  schedule: "17 3 * * *"
  keep: 14
  size: 20Gi
  class: ""

# For the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
