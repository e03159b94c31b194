# Number of nodes: an odd number, at most 7. Pods join and leave the cluster automatically when
# this changes, including with `kubectl scale`.
replicas: 3

image:
  name: rukun
  tag: 0.3.0
  pullPolicy: IfNotPresent

# Server settings without the leading "--", such as {log-format: json}.
# See docs/reference/configuration.md.
# The chart itself sets name, peers, the addresses, admin-token-file, sqs-key-file, tls-cert,
# tls-key and tls-ca.
settings: {}

# The data volume of each pod. It limits the queue backlog. See docs/operations/sizing.md.
storage:
  size: 10Gi
  class: "" # StorageClass; empty for the default class

# Caches and locks must fit in each pod's memory. By default, a node uses 90% of the limit
# or half of the machine's memory, whichever is less.
resources:
  requests: {cpu: 250m, memory: 512Mi}
  limits: {memory: 2Gi}

# required: never put two pods on one machine. preferred: allow it if no other machine fits.
antiAffinity: preferred

tls:
  # A secret with tls.crt, tls.key and ca.crt. Empty: plaintext, for a trusted network only.
  # TLS also needs adminTokenSecret, or settings: {tls-client-auth: required}.
  secret: ""
  # Instead of secret: a cert-manager issuer, which creates the secret RELEASE-tls.
  issuer: ""
  issuerKind: Issuer

# A secret with an admin token (NAME.SECRET) under the key `token`. Required for using tokens.
adminTokenSecret: ""

# The Amazon SQS and SNS protocols, on port 7700 of the Service.
sqs:
  enabled: false
  # A secret with the key file under the key `key`. Required for using tokens on this port.
  keySecret: ""
  # The base of queue URLs, such as https://sqs.example.com. Empty: the host of each request.
  url: ""

# A CronJob that saves backups to its own volume and keeps the newest `keep` files.
backup:
  enabled: false
  schedule: "17 3 * * *"
  keep: 14
  size: 20Gi
  class: ""

# A ServiceMonitor for the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
