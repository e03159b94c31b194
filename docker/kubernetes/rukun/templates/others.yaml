{{- $name := include "rukun.name" . }}
{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{- merge (dict) (.Values.serviceMonitor.labels | default dict) (include "rukun.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  # The alert rules expect the job "rukun". The default would be the name of the service.
  jobLabel: rukun/job
  selector:
    matchLabels: {{- include "rukun.labels" . | nindent 6 }}
      rukun/part: nodes
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      {{- with .Values.serviceMonitor.tokenSecret }}
      authorization:
        credentials: {name: {{ . | quote }}, key: token}
      {{- end }}
      {{- if include "rukun.requiresTls" . }}
      scheme: https
      tlsConfig:
        ca: {secret: {name: {{ include "rukun.tls" . }}, key: ca.crt}}
        serverName: {{ $name }}
        {{- if include "rukun.requiresClientCert" . }}
        cert: {secret: {name: {{ include "rukun.tls" . }}, key: tls.crt}}
        keySecret: {name: {{ include "rukun.tls" . }}, key: tls.key}
        {{- end }}
      {{- end }}
{{- end }}
{{- if .Values.tls.issuer }}
---
# All nodes share one certificate, which lists every node name.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels: {{- include "rukun.labels" . | nindent 4 }}
spec:
  secretName: {{ include "rukun.tls" . }}
  issuerRef: {name: {{ .Values.tls.issuer }}, kind: {{ .Values.tls.issuerKind }}}
  usages: [server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256}
  dnsNames:
    - localhost
    {{- $space := printf ".%s" .Release.Namespace }}
    {{- range list "" $space (print $space ".svc") (print $space ".svc." (.Values.clusterDomain | default "cluster.local")) }}
    - {{ $name }}{{ . }}
    - {{ $name }}-nodes{{ . }}
    {{- if . }}
    - "*.{{ $name }}-nodes{{ . }}"
    {{- end }}
    {{- end }}
    {{- range $i := until 7 }}
    - {{ $name }}-{{ $i }}
    {{- end }}
{{- end }}
