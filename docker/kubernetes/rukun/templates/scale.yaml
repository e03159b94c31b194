{{- /* After `kubectl scale`, kubectl owns the replica count, and Helm 4 reports a conflict if it applies
another one. In that case, this hook sets the new count first. */}}
{{- $name := include "rukun.name" . }}
{{- $replicas := include "rukun.replicas" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $conflicts := false }}
{{- range dig "metadata" "managedFields" list $live }}
  {{- if and (ne .manager "helm") (hasKey (dig "fieldsV1" "f:spec" dict .) "f:replicas") }}
    {{- $conflicts = ne (toString $live.spec.replicas) $replicas }}
  {{- end }}
{{- end }}
{{- if $conflicts }}
{{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $rule := dict "apiGroups" (list "apps") "resources" (list "statefulsets/scale") "resourceNames" (list $name) "verbs" (list "patch") }}
{{ include "rukun.jobAccount" (list . (print $name "-scale") (list $rule) $hook) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-scale
  labels: {{- include "rukun.labels" . | nindent 4 }}
  annotations: {{- toYaml $hook | nindent 4 }}
spec:
  backoffLimit: 3
  template:
    {{- include "rukun.jobPod" (list . dict) | nindent 4 }}
      serviceAccountName: {{ $name }}-scale
      containers:
        - name: scale
          {{- include "rukun.jobContainer" . | nindent 10 }}
          command:
            - sh
            - -ec
            - |
              set_name={{ $name }}
              {{- .Files.Get "files/api" | nindent 14 }}
              api "$scale" -fS -X PATCH -H 'Content-Type: application/merge-patch+json' \
                  -d '{"spec": {"replicas": {{ $replicas }}}}'
          env:
            - {name: POD_NAMESPACE, value: {{ .Release.Namespace | quote }}}
{{- end }}
