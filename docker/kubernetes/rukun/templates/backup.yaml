{{- $name := include "rukun.name" . }}
{{- if .Values.backup.enabled }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}-backup
  labels: {{- include "rukun.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.backup.class }}
  storageClassName: {{ . | quote }}
  {{- end }}
  resources: {requests: {storage: {{ .Values.backup.size }}}}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "rukun.labels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # The retries outlast the minutes in which the nodes pick up a new admin token.
      backoffLimit: 5
      # A job whose pod cannot start would otherwise block all later ones.
      activeDeadlineSeconds: {{ .Values.backup.deadlineSeconds | default 21600 | int }}
      template:
        {{- include "rukun.jobPod" (list . dict) | nindent 8 }}
          automountServiceAccountToken: false
          containers:
            - name: backup
              {{- include "rukun.jobContainer" . | nindent 14 }}
              command:
                - sh
                - -ec
                - |
                  keep={{ int .Values.backup.keep }}
                  {{- .Files.Get "files/backup" | trim | nindent 18 }}
              env: {{- include "rukun.client" (list .) | nindent 16 }}
              volumeMounts:
                - {name: backup, mountPath: /backup}
                {{- include "rukun.secretMounts" . | nindent 16 }}
          volumes:
            - name: backup
              persistentVolumeClaim: {claimName: {{ $name }}-backup}
            {{- include "rukun.secrets" . | nindent 12 }}
---
{{- $first := dict "matchLabels" (dict "statefulset.kubernetes.io/pod-name" (print $name "-0")) }}
{{- $near := list }}
{{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
  {{- $near = append $near (dict "weight" 100 "podAffinityTerm" (dict "topologyKey" . "labelSelector" $first)) }}
{{- end }}
{{- $pod := include "rukun.jobPod" (list . (dict "podAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" $near))) }}
# Many StorageClasses bind a claim only when a pod uses it, and `helm --wait` waits for the claim.
# This job uses it at once, near the first pod, because a restore mounts both volumes.
# A Job cannot be changed, so its name changes instead.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-bind-{{ print .Release.Revision $pod (include "rukun.jobContainer" .) | sha256sum | trunc 8 }}
  labels: {{- include "rukun.labels" . | nindent 4 }}
spec:
  template:
    {{- $pod | nindent 4 }}
      automountServiceAccountToken: false
      containers:
        - name: bind
          {{- include "rukun.jobContainer" . | nindent 10 }}
          command: [test, -w, /backup]
          volumeMounts:
            - {name: backup, mountPath: /backup}
      volumes:
        - name: backup
          persistentVolumeClaim: {claimName: {{ $name }}-backup}
{{- end }}
