{{- /* The settings of rukund: those in .Values.settings, checked as rukund checks them, and those
that follow from other values. A mistake fails here instead of in a pod that cannot start. */}}

{{- /* A value as it was meant. Helm reads 1000000 as the float 1e+06, and `off` as false. */}}
{{- define "rukun.text" -}}
{{- if kindIs "bool" . }}{{ ternary "on" "off" . }}
{{- else if and (kindIs "float64" .) (eq (floor .) .) }}{{ printf "%.0f" . }}
{{- else }}{{ toString . }}
{{- end }}
{{- end }}

{{- /* (list TEXT UNIT): the number in that unit, or nothing if the text is not valid. */}}
{{- define "rukun.number" -}}
{{- $text := index . 0 | lower | nospace }}
{{- $unit := index . 1 }}
{{- $decimal := "([0-9]+\\.?[0-9]*|\\.[0-9]+)" }}
{{- $factors := dict }}
{{- $pattern := "^[0-9]+$" }}
{{- if eq $unit "BYTES" }}
  {{- $factors = dict "b" 1 "kb" 1e3 "mb" 1e6 "gb" 1e9 "tb" 1e12 "kib" 1024 "mib" 1048576 "gib" 1073741824 "tib" 1099511627776 "ki" 1024 "mi" 1048576 "gi" 1073741824 "ti" 1099511627776 }}
  {{- $pattern = printf "^%s([kmgt](i?b|i)|b)?$" $decimal }}
{{- else if has $unit (list "MS" "S") }}
  {{- $factors = dict "ms" 1 "s" 1e3 "m" 6e4 "h" 36e5 "d" 864e5 "w" 6048e5 }}
  {{- range $long, $short := dict "sec(onds?)?" "s" "min(utes?)?" "m" "hours?" "h" "days?" "d" "weeks?" "w" }}
    {{- $text = regexReplaceAll $long $text $short }}
  {{- end }}
  {{- $pattern = "^(N|(Nw)?(Nd)?(Nh)?(Nm)?(Ns)?(Nms)?)$" | replace "N" $decimal }}
{{- end }}
{{- if and $text (regexMatch $pattern $text) }}
  {{- $per := ternary 1e3 1.0 (eq $unit "S") }}
  {{- $sum := 0.0 }}
  {{- range regexFindAll "[0-9.]+[a-z]*" $text -1 }}
    {{- $sum = addf $sum (mulf (regexFind "[0-9.]+" .) (get $factors (regexFind "[a-z]+" .) | default $per)) }}
  {{- end }}
  {{- $sum = divf $sum $per }}
  {{- if or (ne $unit "S") (eq (floor $sum) $sum) }}{{ printf "%.0f" $sum }}{{ end }}
{{- end }}
{{- end }}

{{- /* (list NAME ROW TEXT): the text for rukund. */}}
{{- define "rukun.setting" -}}
{{- $name := index . 0 }}
{{- $row := index . 1 }}
{{- $text := index . 2 }}
{{- if eq $row.kind "switch" }}
  {{- if has (lower $text) (list "on" "true" "yes" "1") }}{{ $text = "on" }}
  {{- else if has (lower $text) (list "off" "false" "no" "0") }}{{ $text = "off" }}
  {{- else }}{{ fail (printf "settings.%s: %q must be on or off" $name $text) }}
  {{- end }}
{{- else if eq $row.kind "choice" }}
  {{- if not (has $text $row.words) }}
    {{- fail (printf "settings.%s: %q must be one of %s" $name $text (join ", " $row.words)) }}
  {{- end }}
{{- else if eq $row.kind "uint" }}
  {{- $number := include "rukun.number" (list $text $row.unit) }}
  {{- if not $number }}
    {{- $forms := dict "BYTES" "a size such as 64MB or 64MiB" "MS" "a duration such as 250ms or 1h30m" "S" "whole seconds, such as 30s or 1h30m" }}
    {{- fail (printf "settings.%s: %q must be %s" $name $text (get $forms $row.unit | default "a whole number")) }}
  {{- end }}
  {{- if or (lt (float64 $number) (float64 $row.min)) (gt (float64 $number) (float64 $row.max)) }}
    {{- fail (printf "settings.%s: %s must be between %s and %s" $name $text $row.min $row.max) }}
  {{- end }}
{{- end }}
{{- $text }}
{{- end }}

{{- /* .Values.settings as YAML, with checked names and values. null removes a setting. */}}
{{- define "rukun.givenSettings" -}}
{{- $table := .Files.Get "files/settings.yaml" | fromYaml }}
{{- $given := dict }}
{{- range $typed, $value := .Values.settings }}
  {{- $name := $typed | lower | replace "_" "-" }}
  {{- if not (or (hasKey $table $name) (kindIs "invalid" $value)) }}
    {{- fail (printf "settings.%s: unknown rukund setting; see docs/reference/configuration.md" $typed) }}
  {{- end }}
  {{- if regexMatch "^(name|http|rpc|peers?|advertise-.*|admin-token-file|tls-(cert|key|ca))$" $name }}
    {{- fail (printf "settings.%s: the chart sets this; remove it (certificates go in tls, the token in adminTokenSecret)" $typed) }}
  {{- end }}
  {{- if has $name (list "sqs" "sqs-key-file") }}
    {{- fail (printf "settings.%s: the chart sets this; use sqs.enabled and sqs.keySecret" $typed) }}
  {{- end }}
  {{- if not (kindIs "invalid" $value) }}
    {{- $_ := set $given $name (include "rukun.setting" (list $name (get $table $name) (include "rukun.text" $value))) }}
  {{- end }}
{{- end }}
{{- toYaml $given }}
{{- end }}

{{- /* off, prefer or require. */}}
{{- define "rukun.tlsMode" -}}
{{- $mode := get (include "rukun.givenSettings" . | fromYaml) "tls" | default "auto" }}
{{- if ne $mode "auto" }}{{ $mode }}{{ else if include "rukun.tls" . }}require{{ else }}off{{ end }}
{{- end }}

{{- /* Not empty if the chart's own clients must use TLS. With `prefer` they use plaintext, which
also reaches the pods that have no certificate yet. */}}
{{- define "rukun.requiresTls" -}}
{{ if eq (include "rukun.tlsMode" .) "require" }}yes{{ end }}
{{- end }}

{{- /* Not empty if clients must present a certificate. */}}
{{- define "rukun.requiresClientCert" -}}
{{ if eq (get (include "rukun.givenSettings" . | fromYaml) "tls-client-auth") "required" }}{{ include "rukun.requiresTls" . }}{{ end }}
{{- end }}

{{- /* All settings of a pod as YAML. [::] listens on IPv4 too. */}}
{{- define "rukun.settings" -}}
{{- $all := dict "data" "/var/lib/rukun/node" "http" "[::]:7400" "rpc" "[::]:7500" "peer" "[::]:7600" }}
{{- $_ := set $all "cluster" (printf "%s.%s" .Release.Namespace (include "rukun.name" .) | trunc 64) }}
{{- if include "rukun.tls" . }}
  {{- $_ := merge $all (dict "tls-cert" "/etc/rukun/tls/tls.crt" "tls-key" "/etc/rukun/tls/tls.key" "tls-ca" "/etc/rukun/tls/ca.crt") }}
{{- end }}
{{- if eq (include "rukun.tlsMode" .) "prefer" }}{{ $_ := set $all "insecure" "on" }}{{ end }}
{{- if .Values.adminTokenSecret }}{{ $_ := set $all "admin-token-file" "/etc/rukun/token/token" }}{{ end }}
{{- if include "rukun.hasSqs" . }}
  {{- $_ := set $all "sqs" "[::]:7700" }}
  {{- with .Values.sqs.url }}{{ $_ := set $all "advertise-sqs" . }}{{ end }}
{{- end }}
{{- if include "rukun.sqsKey" . }}{{ $_ := set $all "sqs-key-file" "/etc/rukun/sqs/key" }}{{ end }}
{{- range $name, $text := include "rukun.givenSettings" . | fromYaml }}{{ $_ := set $all $name $text }}{{ end }}
{{- /* Without TLS, a node checks the host name of a browser's request. */}}
{{- $hosts := list }}
{{- if (.Values.ingress).enabled }}{{ range .Values.ingress.hosts }}{{ $hosts = append $hosts .host }}{{ end }}{{ end }}
{{- if (.Values.httpRoute).enabled }}{{ $hosts = concat $hosts (.Values.httpRoute.hostnames | default list) }}{{ end }}
{{- if and $hosts (not (include "rukun.requiresTls" .)) }}
  {{- $_ := set $all "allowed-hosts" (prepend $hosts (get $all "allowed-hosts") | compact | uniq | join ",") }}
{{- end }}
{{- toYaml $all }}
{{- end }}
