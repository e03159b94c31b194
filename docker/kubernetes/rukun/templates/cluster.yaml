{{- $name := include "rukun.name" . -}}
# The Service for clients. Any ready node can serve any request.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "rukun.labels" . | nindent 4 }}
  {{- with (.Values.service).annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ (.Values.service).type | default "ClusterIP" }}
  selector: {{- include "rukun.labels" . | nindent 4 }}
  ports:
    - {name: http, port: {{ include "rukun.httpPort" . }}, targetPort: http{{ if include "rukun.requiresTls" . }}, appProtocol: https{{ end }}}
    - {name: rpc, port: 7500, targetPort: rpc}
    {{- if include "rukun.hasSqs" . }}
    - {name: sqs, port: 7700, targetPort: sqs}
    {{- end }}
---
# Stable DNS names for the nodes, which must reach each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "rukun.labels" . | nindent 4 }}
    rukun/part: nodes
    rukun/job: rukun
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "rukun.labels" . | nindent 4 }}
  ports:
    - {name: http, port: 7400, targetPort: http}
    - {name: rpc, port: 7500, targetPort: rpc}
    - {name: peer, port: 7600, targetPort: peer}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "rukun.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "rukun.labels" . | nindent 6 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-member
  labels: {{- include "rukun.labels" . | nindent 4 }}
data:
  replicas: {{ include "rukun.replicas" . | quote }}
  api: | {{- .Files.Get "files/api" | trim | nindent 4 }}
  member: | {{- .Files.Get "files/member" | trim | nindent 4 }}
{{- if include "rukun.createsAccount" . }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "rukun.account" . | quote }}
  labels: {{- include "rukun.labels" . | nindent 4 }}
  {{- with (.Values.serviceAccount).annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: {{ dig "automount" true (.Values.serviceAccount | default dict) }}
{{- end }}
---
# The pods read the replica count to decide which members to remove.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- include "rukun.labels" . | nindent 4 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [{{ $name }}]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "rukun.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "rukun.account" . | quote }}, namespace: {{ .Release.Namespace | quote }}}
