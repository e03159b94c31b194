{{- if (.Values.networkPolicy).enabled }}
# Only the nodes may connect to the peer port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "rukun.name" . }}
  labels: {{- include "rukun.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "rukun.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The nodes also use each other's client ports, to join and to leave.
    - from:
        - podSelector:
            matchLabels: {{- include "rukun.labels" . | nindent 14 }}
      ports: [{port: 7400}, {port: 7500}, {port: 7600}]
    {{- if dig "allowClients" true .Values.networkPolicy }}
    - ports: [{port: 7400}, {port: 7500}{{ if include "rukun.hasSqs" . }}, {port: 7700}{{ end }}]
    {{- end }}
{{- end }}
