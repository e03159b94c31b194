{{- /* The parts that the pods of the StatefulSet and of the jobs share. */}}

{{- /* (list DEFAULTS VALUES): each key of the values replaces its default, and null removes it. */}}
{{- define "rukun.override" -}}
{{- $all := index . 0 }}
{{- range $key, $value := index . 1 }}
  {{- if kindIs "invalid" $value }}{{ $_ := unset $all $key }}{{ else }}{{ $_ := set $all $key $value }}{{ end }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{- /* (list $ PATH DEFAULTS VALUES). A kubelet's own HTTP probe cannot present a client certificate. */}}
{{- define "rukun.probe" -}}
{{- $top := index . 0 }}
{{- $probe := index . 2 }}
{{- $given := index . 3 | default dict }}
{{- if pick $given "exec" "httpGet" "tcpSocket" "grpc" }}
{{- else if include "rukun.requiresClientCert" $top }}
  {{- $_ := set $probe "exec" (dict "command" (list "sh" "/etc/rukun/member/member" "probe" (index . 1))) }}
{{- else }}
  {{- $_ := set $probe "httpGet" (dict "path" (index . 1) "port" "http" "scheme" (ternary "HTTP" "HTTPS" (empty (include "rukun.requiresTls" $top)))) }}
{{- end }}
{{- include "rukun.override" (list $probe $given) }}
{{- end }}

{{- /* The spec of a node's volume claim. */}}
{{- define "rukun.dataClaim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.class }}
storageClassName: {{ . | quote }}
{{- end }}
resources: {requests: {storage: {{ .Values.storage.size }}}}
{{- end }}

{{- define "rukun.secrets" -}}
{{- if include "rukun.tls" . }}
- name: tls
  secret: {secretName: {{ include "rukun.tls" . | quote }}, defaultMode: 0440}
{{- end }}
{{- if .Values.adminTokenSecret }}
- name: token
  secret: {secretName: {{ .Values.adminTokenSecret | quote }}, defaultMode: 0440}
{{- end }}
{{- end }}

{{- define "rukun.secretMounts" -}}
{{- if include "rukun.tls" . }}
- {name: tls, mountPath: /etc/rukun/tls, readOnly: true}
{{- end }}
{{- if .Values.adminTokenSecret }}
- {name: token, mountPath: /etc/rukun/token, readOnly: true}
{{- end }}
{{- end }}

{{- /* The fields of every pod's spec. Only their owner can write the files that a node creates. With
the policy Always, the kubelet opens them to the group at each mount, so runAsUser can change. */}}
{{- define "rukun.pod" -}}
{{- $security := dict "runAsNonRoot" true "runAsUser" 7400 "runAsGroup" 7400 "fsGroup" 7400 "fsGroupChangePolicy" "Always" "seccompProfile" (dict "type" "RuntimeDefault") -}}
securityContext: {{- include "rukun.override" (list $security .Values.podSecurityContext) | nindent 2 }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ toYaml (dict $key .) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The fields of every container. */}}
{{- define "rukun.container" -}}
{{- $security := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
{{ include "rukun.image" . }}
securityContext: {{- include "rukun.override" (list $security .Values.securityContext) | nindent 2 }}
{{- end }}

{{- /* A ResourceQuota rejects containers without resources. A restore loads the state as a node does. */}}
{{- define "rukun.jobContainer" -}}
{{- $resources := dict "requests" (dict "cpu" "10m" "memory" "64Mi") "limits" ((.Values.resources).limits | default dict) -}}
{{ include "rukun.container" . }}
resources: {{- include "rukun.override" (list $resources .Values.jobResources) | nindent 2 }}
{{- end }}

{{- /* (list $ AFFINITY): the start of a job's pod template, up to the fields of its spec.
Anti-affinity is meant for the nodes, and could keep a job from every machine. */}}
{{- define "rukun.jobPod" -}}
{{- $top := index . 0 }}
{{- $affinity := merge (omit ($top.Values.affinity | default dict) "podAntiAffinity" | deepCopy) (index . 1) -}}
metadata:
  labels: {{- omit ($top.Values.podLabels | default dict) "app.kubernetes.io/name" | toYaml | nindent 4 }}
  annotations: {{- $top.Values.podAnnotations | default dict | toYaml | nindent 4 }}
spec:
  restartPolicy: Never
  affinity: {{- toYaml $affinity | nindent 4 }}
  {{- include "rukun.pod" $top | nindent 2 }}
{{- end }}

{{- /* (list $ NAME RULES ANNOTATIONS): a service account for a job, with its permissions. */}}
{{- define "rukun.jobAccount" -}}
{{- $top := index . 0 }}
{{- $name := index . 1 }}
{{- $metadata := dict "name" $name "labels" (include "rukun.labels" $top | fromYaml) "annotations" (index . 3) -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{- toYaml $metadata | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- toYaml $metadata | nindent 2 }}
rules: {{- index . 2 | toYaml | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- toYaml $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $top.Release.Namespace | quote }}}
{{- end }}
