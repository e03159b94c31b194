{{- $name := include "rukun.name" . -}}
{{- $labels := include "rukun.labels" . | fromYaml }}
{{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $labels) }}
{{- $antiAffinity := dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $apart)) }}
{{- if eq .Values.antiAffinity "required" }}
  {{- $antiAffinity = dict "requiredDuringSchedulingIgnoredDuringExecution" (list $apart) }}
{{- end }}
{{- $checksum := dict "checksum/member" (print (.Files.Get "files/member") (.Files.Get "files/api") | sha256sum) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "rukun.labels" . | nindent 4 }}
spec:
  replicas: {{ include "rukun.replicas" . }}
  serviceName: {{ $name }}-nodes
  # Bootstrap needs all initial nodes, so the pods must start in parallel.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels: {{- include "rukun.labels" . | nindent 6 }}
  # Nothing in the template may depend on the replica count, or scaling would restart the pods.
  template:
    metadata:
      labels: {{- merge (dict) $labels (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      annotations: {{- merge $checksum (.Values.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ include "rukun.account" . | quote }}
      automountServiceAccountToken: true
      # Time to wait for a majority of the others, or to leave the cluster when scaling down.
      terminationGracePeriodSeconds: 120
      {{- include "rukun.pod" . | nindent 6 }}
      affinity: {{- include "rukun.override" (list (dict "podAntiAffinity" $antiAffinity) .Values.affinity) | nindent 8 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "rukun.labels" . | nindent 14 }}
      containers:
        - name: rukund
          {{- include "rukun.container" . | nindent 10 }}
          command: [sh, /etc/rukun/member/member, run]
          lifecycle:
            preStop:
              exec: {command: [sh, /etc/rukun/member/member, leave]}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: RUKUN_DOMAIN
              value: {{ $name }}-nodes.{{ .Release.Namespace }}.svc
            - name: RUKUN_HERE
              value: {{ if include "rukun.requiresTls" . }}https{{ else }}http{{ end }}://localhost:7400
            {{- /* For `kubectl exec`. Without a majority, the Service routes to no pod. */}}
            {{- include "rukun.client" (list . "localhost") | nindent 12 }}
            {{- if .Values.adminTokenSecret }}
            - name: RUKUN_TOKEN_FILE
              value: /etc/rukun/token/token
            {{- end }}
            {{- with .Values.redisUrlSecret }}
            - name: RUKUND_REDIS_URL
              valueFrom: {secretKeyRef: {name: {{ . | quote }}, key: url}}
            {{- end }}
            {{- range $name, $text := include "rukun.settings" . | fromYaml }}
            - name: RUKUND_{{ $name | upper | replace "-" "_" }}
              value: {{ $text | quote }}
            {{- end }}
          ports:
            - {name: http, containerPort: 7400}
            - {name: rpc, containerPort: 7500}
            - {name: peer, containerPort: 7600}
            {{- if include "rukun.hasSqs" . }}
            - {name: sqs, containerPort: 7700}
            {{- end }}
          readinessProbe:
            {{- include "rukun.probe" (list . "/readyz" (dict "periodSeconds" 2 "timeoutSeconds" 2) .Values.readinessProbe) | nindent 12 }}
          # Loading a large state can take many minutes.
          startupProbe:
            {{- include "rukun.probe" (list . "/livez" (dict "periodSeconds" 1 "timeoutSeconds" 5 "failureThreshold" 3600) (pick (.Values.livenessProbe | default dict) "exec" "httpGet" "tcpSocket" "grpc" "timeoutSeconds")) | nindent 12 }}
          # A hung node ignores SIGTERM, so it does not get the pod's grace period.
          livenessProbe:
            {{- include "rukun.probe" (list . "/livez" (dict "initialDelaySeconds" 60 "periodSeconds" 10 "timeoutSeconds" 5 "failureThreshold" 6 "terminationGracePeriodSeconds" 2) .Values.livenessProbe) | nindent 12 }}
          resources: {{- toYaml (.Values.resources | default dict) | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/rukun}
            - {name: member, mountPath: /etc/rukun/member, readOnly: true}
            {{- include "rukun.secretMounts" . | nindent 12 }}
            {{- if include "rukun.sqsKey" . }}
            - {name: sqs, mountPath: /etc/rukun/sqs, readOnly: true}
            {{- end }}
            {{- with .Values.volumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: member
          configMap: {name: {{ $name }}-member}
        {{- include "rukun.secrets" . | nindent 8 }}
        {{- with include "rukun.sqsKey" . }}
        - name: sqs
          secret: {secretName: {{ . | quote }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.volumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec: {{- include "rukun.dataClaim" . | nindent 8 }}
