# SPDX-License-Identifier: Apache-2.0
{{- $this := dict "Release" .Release "Values" .Values "role" "worker" }}
{{- with .Values.worker }}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "tessera.metadata" $this | nindent 2 }}
spec:
  replicas: {{ .replicas }}
  selector:
    matchLabels: {{- include "tessera.labels" $this | nindent 6 }}
  template:
    metadata: {{- include "tessera.podMetadata" $this | nindent 6 }}
    spec:
      {{- include "tessera.pod" $this | nindent 6 }}
      containers:
        - name: worker
          {{- include "tessera.container" $this | nindent 10 }}
          command: [tessera-worker]
          args:
            - --name=$(POD_NAME)
            - --host=$(POD_IP)
            - --port=8788
            - --local-directory=/tmp
            {{- if .allowPickle }}
            - --allow-pickle
            {{- end }}
            {{- range .extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - {name: TESSERA_SCHEDULER, value: {{ include "tessera.scheduler" $ | quote }}}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: HOME, value: /tmp}
            {{- range .env }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: chunks, containerPort: 8788}
          # The pod is ready when the scheduler lists it. There is no liveness probe, because the
          # nanny restarts a worker that dies, and a worker must outlast a lost scheduler.
          startupProbe:
            exec:
              command: [sh, -c, 'tessera status --json | grep -qF "\"$POD_NAME\""']
            periodSeconds: 5
            timeoutSeconds: 10
            failureThreshold: 120
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: keys, mountPath: /etc/tessera, readOnly: true}
            {{- range .volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: keys, secret: {secretName: {{ include "tessera.secret" $ | quote }}}}
        {{- range .volumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
