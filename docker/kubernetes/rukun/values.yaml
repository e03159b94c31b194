# Number of nodes: an odd number, at most 7. Pods join and leave the cluster automatically when
# this changes, including with `kubectl scale`. If unset, an installation has 3, and an upgrade
# keeps the current number.
replicas:
replicaCount: # another name for replicas, which takes precedence

image:
  name: rukun # with a digest, as in rukun@sha256:..., the tag is not used
  repository: "" # another name for image.name, which takes precedence
  tag: 0.9.0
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
# Each key replaces a default of the jobs. They request 10m and 64Mi, and have the limits above.
jobResources: {}

# required: never put two pods on one machine. preferred: allow it if no other machine fits.
antiAffinity: preferred

# These values apply to every pod, including those of the backup and restore jobs.
imagePullSecrets: []
nodeSelector: {}
tolerations: []
affinity: {} # podAntiAffinity replaces antiAffinity, and does not apply to jobs
priorityClassName: ""
podAnnotations: {}
podLabels: {}
# Each key replaces a default, and null removes it. The defaults meet the `restricted` policy.
podSecurityContext: {}
securityContext: {}

# These values apply to the nodes. Each key of a probe replaces a default.
livenessProbe: {}
readinessProbe: {}
volumes: []
volumeMounts: []

# Objects are named after the release. Do not change these two values after the installation.
nameOverride: ""
fullnameOverride: ""

# The account of the nodes. They always mount its token, to read the replica count.
serviceAccount:
  create: true
  automount: true
  annotations: {}
  name: ""

service:
  type: ClusterIP
  port: 7400 # HTTP
  annotations: {}

# Routes to the HTTP port. Enable authentication before you expose it.
ingress:
  enabled: false
  className: ""
  annotations: {}
  hosts: [] # such as [{host: rukun.example.com, paths: [{path: /, pathType: Prefix}]}]
  tls: []
httpRoute:
  enabled: false
  annotations: {}
  parentRefs: []
  hostnames: []
  rules: []

# A NetworkPolicy that lets only the nodes connect to the peer port.
networkPolicy:
  enabled: false
  # Allow every source on the client ports. Policies add up, so turn this off if your own decide
  # who may connect. They must then allow the backup job and Prometheus too.
  allowClients: true

# The DNS domain of the Kubernetes cluster, for the names in the certificate of tls.issuer.
clusterDomain: cluster.local

tls:
  # A secret with tls.crt, tls.key and ca.crt. Plaintext needs settings: {insecure: true}.
  # TLS also needs adminTokenSecret, or settings: {tls-client-auth: required}.
  secret: ""
  # Instead of secret: a cert-manager issuer, which creates the secret RELEASE-tls.
  issuer: ""
  issuerKind: Issuer

# A secret with an admin token (NAME.SECRET) under the key `token`. Required for using tokens.
adminTokenSecret: ""

# A secret with the Redis URL under the key `url`. It replaces settings.redis-url, which anyone
# who can read the StatefulSet can see. Needs settings: {engine: redis}.
redisUrlSecret: ""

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
  deadlineSeconds: 21600 # after which a job fails, so that the next one can start
  size: 20Gi
  class: ""

# The backup that the restore job uses. These values do not start a restore.
restore:
  file: "" # empty for the newest
  claim: "" # the volume claim with the file; empty for that of the backup job

# A ServiceMonitor for the Prometheus Operator.
serviceMonitor:
  enabled: false
  # A secret with a token that allows cluster.metrics, under the key `token`. With
  # adminTokenSecret, it is required unless settings has public-metrics: true.
  tokenSecret: ""
  interval: 15s
  labels: {}
