{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{- define "tessera.secret" -}}
{{ .Values.existingSecret | default (printf "%s-keys" .Release.Name) }}
{{- end }}

{{/* The value of TESSERA_SCHEDULER in a pod that mounts the Secret at /etc/tessera. */}}
{{- define "tessera.scheduler" -}}
tcp://{{ .Release.Name }}-scheduler.{{ .Release.Namespace }}.svc:8786?scheduler_file=/etc/tessera/keys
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
