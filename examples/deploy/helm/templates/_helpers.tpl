{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{- define "tessera.secret" -}}
{{ .Values.existingSecret | default (printf "%s-keys" .Release.Name) }}
{{- end }}

{{/* The value of TESSERA_SCHEDULER in a pod that has its keys in /etc/tessera. */}}
{{- define "tessera.scheduler" -}}
tcp://{{ .Release.Name }}-scheduler.{{ .Release.Namespace }}.svc:8786?scheduler_file=/etc/tessera/keys
{{- end }}

{{/* 90 % of a quantity such as 4Gi, in bytes. The rest is a margin for what a worker cannot count. */}}
{{- define "tessera.budget" -}}
{{- $number := regexFind "^[0-9]*[.]?[0-9]+([eE][-+]?[0-9]+)?" (toString .) }}
{{- $unit := trimPrefix $number (toString .) }}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 }}
{{- $units = merge $units (dict "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50) }}
{{- if not (and $number (hasKey $units $unit)) }}
{{- fail (printf "%v is not a size such as 4Gi" .) }}
{{- end }}
{{- mulf $number (get $units $unit) 0.9 | int64 }}
{{- end }}

{{/* The templates below take Release, Values and a role, which is "scheduler" or "worker". */}}

{{- define "tessera.labels" -}}
app.kubernetes.io/name: tessera
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: {{ .role }}
{{- end }}

{{- define "tessera.metadata" -}}
name: {{ .Release.Name }}-{{ .role }}
namespace: {{ .Release.Namespace | quote }}
labels: {{- include "tessera.labels" . | nindent 2 }}
{{- end }}

{{- define "tessera.podMetadata" -}}
{{- $own := get .Values .role -}}
labels: {{ merge (include "tessera.labels" . | fromYaml) ($own.podLabels | default dict) | toJson }}
annotations: {{ $own.podAnnotations | default dict | toJson }}
{{- end }}

{{- define "tessera.pod" -}}
# A Service named "tessera" would otherwise set TESSERA_PORT.
enableServiceLinks: false
automountServiceAccountToken: false
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
securityContext: {{ toJson .Values.podSecurityContext }}
{{ pick (get .Values .role) "terminationGracePeriodSeconds" "serviceAccountName" "nodeSelector" "affinity" "tolerations" | toYaml }}
{{- end }}

{{- define "tessera.container" -}}
image: {{ required "set `image` to an image built from Tessera's Containerfile" .Values.image | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
securityContext: {{ toJson .Values.securityContext }}
{{ pick (get .Values .role) "resources" "envFrom" | toYaml }}
{{- end }}
