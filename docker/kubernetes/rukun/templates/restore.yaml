{{- /* (list $ JOB STEP CLAIM): the container that runs a step of files/restore, up to its mounts. */}}
{{- define "rukun.restoreContainer" -}}
{{- $top := index . 0 -}}
name: restore
{{ include "rukun.jobContainer" $top }}
command: [sh, /etc/rukun/restore/restore, {{ index . 2 }}]
env:
  - name: POD_NAME
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: POD_NAMESPACE
    valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
  - name: POD_UID
    valueFrom: {fieldRef: {fieldPath: metadata.uid}}
  - {name: RUKUN_STATEFULSET, value: {{ include "rukun.name" $top | quote }}}
  - {name: RUKUN_COPY_POD, value: {{ index . 1 }}-copy}
  - {name: RUKUN_BACKUP_CLAIM, value: {{ index . 3 | quote }}}
  - {name: RUKUN_BACKUP, value: {{ ($top.Values.restore).file | default "" | quote }}}
  - {name: RUKUND_DATA, value: {{ (include "rukun.settings" $top | fromYaml).data | quote }}}
volumeMounts:
  - {name: scripts, mountPath: /etc/rukun/restore, readOnly: true}
{{- end }}

{{- if .Values.backup.enabled }}
{{- $name := include "rukun.name" . }}
{{- $job := print (trunc 44 $name) "-restore" }}
{{- $copy := print $job "-copy" }}
{{- $first := printf "data-%s-0" $name }}
{{- $backup := (.Values.restore).claim | default (print $name "-backup") }}
{{- $pods := list }}
{{- $claims := list }}
{{- range until 7 }}
  {{- $pods = append $pods (printf "%s-%d" $name .) }}
  {{- if . }}{{ $claims = append $claims (printf "data-%s-%d" $name .) }}{{ end }}
{{- end }}
{{- $scale := dict "apiGroups" (list "apps") "resources" (list "statefulsets/scale") "resourceNames" (list $name) "verbs" (list "get") }}
{{- $jobRules := list $scale
  (dict "apiGroups" (list "") "resources" (list "pods" "persistentvolumeclaims") "verbs" (list "create"))
  (dict "apiGroups" (list "") "resources" (list "pods") "resourceNames" $pods "verbs" (list "get"))
  (dict "apiGroups" (list "") "resources" (list "pods") "resourceNames" (list $copy) "verbs" (list "get" "delete"))
  (dict "apiGroups" (list "") "resources" (list "pods/log") "resourceNames" (list $copy) "verbs" (list "get"))
  (dict "apiGroups" (list "") "resources" (list "persistentvolumeclaims") "resourceNames" (list $first $backup) "verbs" (list "get")) }}
{{- $copyRules := list $scale
  (dict "apiGroups" (list "") "resources" (list "persistentvolumeclaims") "resourceNames" $claims "verbs" (list "get" "delete")) }}
{{ include "rukun.jobAccount" (list . $job $jobRules dict) }}
---
{{ include "rukun.jobAccount" (list . $copy $copyRules dict) }}
---
{{- $pod := include "rukun.jobPod" (list . dict) | fromYaml }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $job }}
  labels: {{- include "rukun.labels" . | nindent 4 }}
data:
  api: | {{- .Files.Get "files/api" | trim | nindent 4 }}
  restore: | {{- .Files.Get "files/restore" | trim | nindent 4 }}
  claim.yaml: |
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      name: {{ $first }}
      labels: {{- include "rukun.labels" . | nindent 8 }}
    spec: {{- include "rukun.dataClaim" . | nindent 6 }}
  # The metadata is last, because the script appends the owner.
  pod.yaml: |
    apiVersion: v1
    kind: Pod
    spec: {{- toYaml $pod.spec | nindent 6 }}
      serviceAccountName: {{ $copy }}
      containers:
        - {{ include "rukun.restoreContainer" (list . $job "copy" $backup) | indent 10 | trim }}
            - {name: data, mountPath: /var/lib/rukun}
            - {name: backup, mountPath: /backup, readOnly: true}
      volumes:
        - name: scripts
          configMap: {name: {{ $job }}}
        - name: data
          persistentVolumeClaim: {claimName: {{ $first }}}
        - name: backup
          persistentVolumeClaim: {claimName: {{ $backup | quote }}}
    metadata: {{- toYaml $pod.metadata | nindent 6 }}
      name: {{ $copy }}
---
# This CronJob never runs by itself. It is the template for `kubectl create job --from`.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $job }}
  labels: {{- include "rukun.labels" . | nindent 4 }}
spec:
  suspend: true
  schedule: "0 0 31 2 *"
  jobTemplate:
    spec:
      backoffLimit: 0
      ttlSecondsAfterFinished: 3600
      template:
        {{- include "rukun.jobPod" (list . dict) | nindent 8 }}
          serviceAccountName: {{ $job }}
          containers:
            - {{ include "rukun.restoreContainer" (list . $job "run" $backup) | indent 14 | trim }}
          volumes:
            - name: scripts
              configMap: {name: {{ $job }}}
{{- end }}
