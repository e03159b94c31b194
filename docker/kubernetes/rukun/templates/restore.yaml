{{- if .Values.backup.enabled }}
{{- $name := include "rukun.name" . }}
{{- $job := print (trunc 44 $name) "-restore" }}
{{- $pods := list }}
{{- $claims := list }}
{{- range until 7 }}
  {{- $pods = append $pods (printf "%s-%d" $name .) }}
  {{- if . }}{{ $claims = append $claims (printf "data-%s-%d" $name .) }}{{ end }}
{{- end }}
{{- $rules := list
  (dict "apiGroups" (list "apps") "resources" (list "statefulsets/scale") "resourceNames" (list $name) "verbs" (list "get"))
  (dict "apiGroups" (list "") "resources" (list "pods") "resourceNames" $pods "verbs" (list "get"))
  (dict "apiGroups" (list "") "resources" (list "persistentvolumeclaims") "resourceNames" $claims "verbs" (list "get" "delete")) }}
{{ include "rukun.jobAccount" (list . $job $rules dict) }}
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
      # A finished pod would block the deletion of the first pod's volume claim.
      ttlSecondsAfterFinished: 3600
      template:
        {{- include "rukun.jobPod" (list . dict) | nindent 8 }}
          serviceAccountName: {{ $job }}
          containers:
            - name: restore
              {{- include "rukun.jobContainer" . | nindent 14 }}
              command: [sh, /etc/rukun/member/restore]
              env:
                - name: POD_NAMESPACE
                  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
                - {name: RUKUN_STATEFULSET, value: {{ $name | quote }}}
                - {name: RUKUN_BACKUP, value: {{ (.Values.restore).file | default "" | quote }}}
                - {name: RUKUND_DATA, value: {{ (include "rukun.settings" . | fromYaml).data | quote }}}
              volumeMounts:
                - {name: data, mountPath: /var/lib/rukun}
                - {name: backup, mountPath: /backup, readOnly: true}
                - {name: member, mountPath: /etc/rukun/member, readOnly: true}
          volumes:
            - name: data
              persistentVolumeClaim: {claimName: data-{{ $name }}-0}
            - name: backup
              persistentVolumeClaim: {claimName: {{ (.Values.restore).claim | default (print $name "-backup") | quote }}}
            - name: member
              configMap: {name: {{ $name }}-member}
{{- end }}
