# Generated from server/rukund/config/settings.def by docker/kubernetes/generate.
name: {"kind": "text"}
data: {"kind": "text"}
http: {"kind": "text"}
rpc: {"kind": "text"}
peer: {"kind": "text"}
sqs: {"kind": "text"}
advertise-http: {"kind": "text"}
advertise-rpc: {"kind": "text"}
advertise-peer: {"kind": "text"}
advertise-sqs: {"kind": "text"}
peers: {"kind": "text"}
cluster: {"kind": "text"}
groups: {"kind": "uint", "default": "9", "min": "1", "max": "64", "unit": "N"}
bootstrap-wait-ms: {"kind": "uint", "default": "0", "min": "0", "max": "3600000", "unit": "MS"}
election-timeout-ms: {"kind": "uint", "default": "1000", "min": "50", "max": "60000", "unit": "MS"}
heartbeat-ms: {"kind": "uint", "default": "100", "min": "5", "max": "10000", "unit": "MS"}
leader-placement: {"kind": "choice", "words": ["auto", "together", "spread"]}
leader-spread-percent: {"kind": "uint", "default": "80", "min": "1", "max": "100", "unit": "N"}
forward: {"kind": "switch"}
min-fencing-token: {"kind": "uint", "default": "0", "min": "0", "max": "9007199254740991", "unit": "N"}
memory-bytes: {"kind": "uint", "default": "0", "min": "0", "max": "1099511627776", "unit": "BYTES"}
disk-reserve-bytes: {"kind": "uint", "default": "33554432", "min": "0", "max": "1099511627776", "unit": "BYTES"}
snapshot-threshold-bytes: {"kind": "uint", "default": "0", "min": "0", "max": "1099511627776", "unit": "BYTES"}
snapshot-verify-seconds: {"kind": "uint", "default": "3600", "min": "0", "max": "31536000", "unit": "S"}
max-body-bytes: {"kind": "uint", "default": "8388608", "min": "65536", "max": "16777216", "unit": "BYTES"}
max-value-bytes: {"kind": "uint", "default": "1048576", "min": "1024", "max": "3145728", "unit": "BYTES"}
max-header-bytes: {"kind": "uint", "default": "16384", "min": "1024", "max": "1048576", "unit": "BYTES"}
max-connections: {"kind": "uint", "default": "10000", "min": "10", "max": "1000000", "unit": "N"}
max-in-flight: {"kind": "uint", "default": "1024", "min": "1", "max": "65536", "unit": "N"}
auth-mode: {"kind": "choice", "words": ["auto", "optional", "required"]}
admin-token-file: {"kind": "text"}
sqs-key-file: {"kind": "text"}
max-unauthenticated-connections: {"kind": "uint", "default": "256", "min": "0", "max": "1000000", "unit": "N"}
allowed-hosts: {"kind": "text"}
insecure: {"kind": "switch"}
tls: {"kind": "choice", "words": ["auto", "off", "prefer", "require"]}
tls-cert: {"kind": "text"}
tls-key: {"kind": "text"}
tls-ca: {"kind": "text"}
tls-crl: {"kind": "text"}
tls-client-auth: {"kind": "choice", "words": ["optional", "required"]}
tls-peer-cert: {"kind": "text"}
tls-peer-key: {"kind": "text"}
tls-peer-ca: {"kind": "text"}
engine: {"kind": "choice", "words": ["embedded", "redis"]}
redis-url: {"kind": "text"}
redis-durability: {"kind": "choice", "words": ["checked", "unchecked"]}
redis-maxmemory: {"kind": "uint", "default": "0", "min": "0", "max": "1125899906842624", "unit": "BYTES"}
redis-local-cache-bytes: {"kind": "uint", "default": "67108864", "min": "0", "max": "1099511627776", "unit": "BYTES"}
redis-lock-grace-ms: {"kind": "uint", "default": "30000", "min": "0", "max": "86400000", "unit": "MS"}
log-level: {"kind": "choice", "words": ["debug", "info", "warn", "error"]}
log-format: {"kind": "choice", "words": ["text", "json"]}
public-metrics: {"kind": "switch"}
metrics-max-names: {"kind": "uint", "default": "100", "min": "0", "max": "1000", "unit": "N"}
metrics-max-clients: {"kind": "uint", "default": "50", "min": "0", "max": "1000", "unit": "N"}
