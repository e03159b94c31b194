{{- /* After `helm upgrade --reuse-values` from an older chart, the values that it did not have are
missing. The templates therefore supply the defaults of those values. */}}

{{- /* The name of the StatefulSet and the Service, and the prefix of all other names. */}}
{{- define "rukun.name" -}}
{{- if .Values.fullnameOverride }}{{ .Values.fullnameOverride }}
{{- else if contains (.Values.nameOverride | default "") .Release.Name }}{{ .Release.Name }}
{{- else }}{{ .Release.Name }}-{{ .Values.nameOverride }}
{{- end }}
{{- end }}

{{- /* Services select the nodes by these labels, so the pods of jobs must not have them. */}}
{{- define "rukun.labels" -}}
app.kubernetes.io/name: {{ .Values.nameOverride | default "rukun" | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "rukun.image" -}}
{{- $name := .Values.image.repository | default .Values.image.name -}}
image: "{{ $name }}{{ if not (regexMatch "@.+:" $name) }}:{{ include "rukun.text" .Values.image.tag | default .Chart.AppVersion }}{{ end }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{- /* The count in the values, or else that of the running StatefulSet, or else 3. An upgrade that
creates the StatefulSet again counts its orphaned pods. */}}
{{- define "rukun.replicas" -}}
{{- if not (kindIs "invalid" .Values.replicaCount) }}{{ .Values.replicaCount }}
{{- else if not (kindIs "invalid" .Values.replicas) }}{{ .Values.replicas }}
{{- else }}
  {{- $name := include "rukun.name" . }}
  {{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $count := 3 }}
  {{- if and .Release.IsUpgrade (not $live) }}
    {{- range until 7 }}
      {{- if lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .) }}{{ $count = add1 . }}{{ end }}
    {{- end }}
  {{- end }}
  {{- dig "spec" "replicas" $count $live }}
{{- end }}
{{- end }}

{{- define "rukun.createsAccount" -}}
{{ if dig "create" true (.Values.serviceAccount | default dict) }}yes{{ end }}
{{- end }}

{{- define "rukun.account" -}}
{{ (.Values.serviceAccount).name | default (ternary (include "rukun.name" .) "default" (not (empty (include "rukun.createsAccount" .)))) }}
{{- end }}

{{- define "rukun.httpPort" -}}
{{ (.Values.service).port | default 7400 }}
{{- end }}

{{- define "rukun.tls" -}}
{{ if .Values.tls.issuer }}{{ include "rukun.name" . }}-tls{{ else }}{{ .Values.tls.secret | default "" }}{{ end }}
{{- end }}

{{- define "rukun.hasSqs" -}}
{{ with .Values.sqs }}{{ if .enabled }}yes{{ end }}{{ end }}
{{- end }}

{{- define "rukun.sqsKey" -}}
{{ if include "rukun.hasSqs" . }}{{ .Values.sqs.keySecret | default "" }}{{ end }}
{{- end }}

{{- /* (list $ HOST ...): the variables of a client in a pod. It uses the Service and the hosts. */}}
{{- define "rukun.client" -}}
{{- $top := first . -}}
{{- $hasTls := include "rukun.requiresTls" $top -}}
- name: RUKUN_ENDPOINTS
  value: {{ if $hasTls }}tls://{{ end }}{{ include "rukun.name" $top }}:7500
    {{- range rest . }},{{ if $hasTls }}tls://{{ end }}{{ . }}:7500{{ end }}
{{- if $hasTls }}
- name: RUKUN_CA
  value: /etc/rukun/tls/ca.crt
- name: RUKUN_CERT
  value: /etc/rukun/tls/tls.crt
- name: RUKUN_KEY
  value: /etc/rukun/tls/tls.key
{{- end }}
{{- end }}
