{{- /* Rejects combinations of values with which the pods could not work. Renders nothing. */}}
{{- $settings := include "rukun.settings" . | fromYaml }}
{{- $table := .Files.Get "files/settings.yaml" | fromYaml }}
{{- $mode := include "rukun.tlsMode" . }}
{{- $hasCert := include "rukun.tls" . }}
{{- $isNamed := eq (get $settings "tls-client-auth") "required" }}
{{- $isInsecure := eq (get $settings "insecure") "on" }}
{{- $isRedis := eq (get $settings "engine") "redis" }}

{{- /* Kubernetes allows 52 characters in the name of a StatefulSet or CronJob. */}}
{{- $longest := ternary 45 52 .Values.backup.enabled }}
{{- $fullname := include "rukun.name" . }}
{{- if or (gt (len $fullname) $longest) (not (regexMatch "^[a-z][-a-z0-9]*$" $fullname)) }}
  {{- fail (printf "release name %q: it must start with a letter, contain no dots and have at most %d characters; change it or set fullnameOverride" $fullname $longest) }}
{{- end }}
{{- if regexMatch "^(y|n|yes|no|on|off|true|false|null)$" $fullname }}
  {{- fail (printf "release name %q: YAML does not read it as text; change it or set fullnameOverride" $fullname) }}
{{- end }}
{{- if (.Values.autoscaling).enabled }}
  {{- fail "autoscaling.enabled: every node holds all data, so more nodes add no capacity; raise resources instead" }}
{{- end }}

{{- if and (ne $mode "off") (not $hasCert) }}
  {{- fail (printf "settings.tls: %s needs a certificate; set tls.secret or tls.issuer" $mode) }}
{{- end }}
{{- if and $isNamed (eq $mode "off") }}
  {{- fail "settings.tls-client-auth: required needs TLS; set tls.secret or tls.issuer" }}
{{- end }}
{{- if and (ne $mode "require") (not $isInsecure) }}
  {{- /* A pod that requires TLS cannot reach running plaintext pods, so the rollout would hang. */}}
  {{- if .Release.IsUpgrade }}
    {{- fail "a cluster without TLS needs settings.insecure: true, which gives every pod plaintext access; upgrade with it, and then enable TLS in the steps of docs/operations/kubernetes.md" }}
  {{- end }}
  {{- fail "choose how the cluster is protected: set adminTokenSecret and tls.secret (or tls.issuer), or set settings.insecure: true to give every pod plaintext access; see docs/operations/kubernetes.md" }}
{{- end }}
{{- if not (or .Values.adminTokenSecret $isNamed $isInsecure) }}
  {{- fail "tls needs an admin token, or any client could create the first one: set adminTokenSecret (or settings.tls-client-auth: required, or settings.insecure: true)" }}
{{- end }}
{{- if and (eq (get $settings "auth-mode") "required") (not .Values.adminTokenSecret) }}
  {{- fail "settings.auth-mode: required needs adminTokenSecret, the token with which pods join and leave" }}
{{- end }}
{{- if and (include "rukun.hasSqs" .) .Values.adminTokenSecret (not (include "rukun.sqsKey" .)) (not $isNamed) }}
  {{- fail "sqs.enabled: with tokens, AWS clients cannot log in without sqs.keySecret" }}
{{- end }}
{{- range $name := list "tls-crl" "tls-peer-cert" "tls-peer-key" "tls-peer-ca" }}
  {{- if and (get $settings $name) (not (and $hasCert (hasPrefix "/etc/rukun/tls/" (get $settings $name)))) }}
    {{- fail (printf "settings.%s: must be /etc/rukun/tls/KEY, where KEY is in the secret tls.secret" $name) }}
  {{- end }}
{{- end }}
{{- if and (get $settings "tls-peer-key") (not (get $settings "tls-peer-cert")) }}
  {{- fail "settings.tls-peer-key: needs settings.tls-peer-cert" }}
{{- end }}
{{- if and .Values.serviceMonitor.enabled .Values.adminTokenSecret (not .Values.serviceMonitor.tokenSecret) (ne (get $settings "public-metrics") "on") }}
  {{- fail "serviceMonitor.enabled: the scrapes need serviceMonitor.tokenSecret, or settings.public-metrics: true, which shows anyone the names of all topics, caches and tokens" }}
{{- end }}
{{- if and .Values.serviceMonitor.enabled .Values.serviceMonitor.tokenSecret (not .Values.adminTokenSecret) }}
  {{- fail "serviceMonitor.tokenSecret: using tokens needs adminTokenSecret" }}
{{- end }}

{{- if and .Values.redisUrlSecret (hasKey $settings "redis-url") }}
  {{- fail "redisUrlSecret and settings.redis-url both set the URL; remove one of them" }}
{{- end }}
{{- if and .Values.redisUrlSecret (not $isRedis) }}
  {{- fail "redisUrlSecret: needs settings.engine: redis" }}
{{- end }}
{{- if and $isRedis (not .Values.redisUrlSecret) (not (regexMatch "^(?i)rediss?(\\+sentinel|\\+cluster)?://." (get $settings "redis-url"))) }}
  {{- fail "settings.engine: redis needs redisUrlSecret or settings.redis-url, such as redis://host:6379" }}
{{- end }}
{{- if regexMatch "://([^/?]*@)?([^/?@]*,)?[^/?@,[]*:[^/?@,[]*:[^/?@]*($|[/?])" (get $settings "redis-url") }}
  {{- fail "settings.redis-url: an IPv6 address needs brackets, as in redis://[fd00::1]:6379" }}
{{- end }}
{{- if and (get $settings "redis-url") (not $isRedis) }}
  {{- fail "settings.redis-url: needs settings.engine: redis" }}
{{- end }}
{{- if and $isRedis .Values.backup.enabled }}
  {{- fail "backup.enabled: with the redis engine the data is in Redis; back up Redis instead" }}
{{- end }}

{{- if not (regexMatch "^/var/lib/rukun/[^/.$][^/]*$" $settings.data) }}
  {{- fail "settings.data: must be a directory directly in the volume, such as /var/lib/rukun/node" }}
{{- end }}
{{- if gt (len $settings.cluster) 64 }}
  {{- fail "settings.cluster: must have at most 64 characters" }}
{{- end }}
{{- $numbers := dict }}
{{- range $name := list "heartbeat-ms" "election-timeout-ms" "memory-bytes" }}
  {{- $row := get $table $name }}
  {{- $_ := set $numbers $name (include "rukun.number" (list (get $settings $name | default $row.default) $row.unit) | int64) }}
{{- end }}
{{- if gt (mul 3 (get $numbers "heartbeat-ms")) (get $numbers "election-timeout-ms") }}
  {{- fail "settings.heartbeat-ms: must be at most a third of settings.election-timeout-ms" }}
{{- end }}
{{- if and (get $numbers "memory-bytes") (lt (get $numbers "memory-bytes") 67108864) }}
  {{- fail "settings.memory-bytes: must be 0 or at least 64MiB" }}
{{- end }}
