apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "rukun.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name }}-nodes
  # Bootstrap needs all initial nodes, so the pods must start in parallel.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels: {{- include "rukun.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "rukun.labels" . | nindent 8 }}
      annotations:
        checksum/member: {{ .Files.Get "files/member" | sha256sum }}
    spec:
      serviceAccountName: {{ .Release.Name }}
      # Time to wait for a majority of the others, or to leave the cluster when scaling down.
      terminationGracePeriodSeconds: 120
      securityContext: {{- include "rukun.podSecurity" . | nindent 8 }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "rukun.labels" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "rukun.labels" . | nindent 20 }}
          {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "rukun.labels" . | nindent 14 }}
      containers:
        - name: rukund
          {{- include "rukun.image" . | nindent 10 }}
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
              value: {{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc
            # The first pods bootstrap the cluster. The others join it.
            - name: RUKUN_BIRTH
              value: {{ min .Values.replicas 3 | max 1 | quote }}
            - name: RUKUN_HERE
              value: {{ if include "rukun.requiresTls" . }}https{{ else }}http{{ end }}://localhost:7400
            {{- include "rukun.client" . | nindent 12 }}
            {{- if .Values.adminTokenSecret }}
            - name: RUKUN_TOKEN_FILE
              value: /etc/rukun/token/token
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
            {{- include "rukun.probe" (list . "/readyz") | nindent 12 }}
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            {{- include "rukun.probe" (list . "/livez") | nindent 12 }}
            # Loading a large state at startup takes time.
            initialDelaySeconds: 60
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{- toYaml (.Values.resources | default dict) | nindent 12 }}
          securityContext: {{- include "rukun.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/rukun}
            - {name: member, mountPath: /etc/rukun/member, readOnly: true}
            {{- include "rukun.secretMounts" . | nindent 12 }}
            {{- if include "rukun.sqsKey" . }}
            - {name: sqs, mountPath: /etc/rukun/sqs, readOnly: true}
            {{- end }}
      volumes:
        - name: member
          configMap: {name: {{ .Release.Name }}-member}
        {{- include "rukun.secrets" . | nindent 8 }}
        {{- with include "rukun.sqsKey" . }}
        - name: sqs
          secret: {secretName: {{ . | quote }}, defaultMode: 0440}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size }}}}
