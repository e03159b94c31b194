{{- /* Both routes lead to the HTTP port, which serves the API and the web UI. */}}
{{- $name := include "rukun.name" . }}
{{- $port := include "rukun.httpPort" . | int }}
{{- if (.Values.ingress).enabled }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels: {{- include "rukun.labels" . | nindent 4 }}
  annotations: {{- .Values.ingress.annotations | default dict | toYaml | nindent 4 }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  {{- with .Values.ingress.tls }}
  tls: {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    {{- range .Values.ingress.hosts }}
    - host: {{ .host | quote }}
      http:
        paths:
          {{- range .paths | default (list dict) }}
          - path: {{ .path | default "/" | quote }}
            pathType: {{ .pathType | default "Prefix" }}
            backend: {service: {name: {{ $name }}, port: {number: {{ $port }}}}}
          {{- end }}
    {{- else }}
    {{- fail "ingress.enabled: needs at least one entry in ingress.hosts" }}
    {{- end }}
{{- end }}
{{- if (.Values.httpRoute).enabled }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ $name }}
  labels: {{- include "rukun.labels" . | nindent 4 }}
  annotations: {{- .Values.httpRoute.annotations | default dict | toYaml | nindent 4 }}
spec:
  parentRefs: {{- .Values.httpRoute.parentRefs | default list | toYaml | nindent 4 }}
  {{- with .Values.httpRoute.hostnames }}
  hostnames: {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    {{- range .Values.httpRoute.rules | default (list dict) }}
    - {{ merge (dict "backendRefs" (list (dict "name" $name "port" $port))) . | toJson }}
    {{- end }}
{{- end }}
