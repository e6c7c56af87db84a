# SPDX-License-Identifier: Apache-2.0
{{- if not .Values.existingSecret }}
{{- $name := include "tessera.secret" . }}
{{- /* Any 40 letters and digits are a valid secret key in the Z85 encoding. */}}
{{- $new := printf "tessera-keys-1\n%s\n%s\n" (randAlphaNum 40) (randAlphaNum 40) | b64enc }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
data:
  keys: {{ lookup "v1" "Secret" .Release.Namespace $name | dig "data" "keys" $new }}
{{- end }}
