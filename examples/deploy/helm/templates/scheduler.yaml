# SPDX-License-Identifier: Apache-2.0
{{- $this := dict "Release" .Release "Values" .Values "role" "scheduler" }}
{{- with .Values.scheduler }}
apiVersion: v1
kind: Service
metadata: {{- include "tessera.metadata" $this | nindent 2 }}
spec:
  selector: {{- include "tessera.labels" $this | nindent 4 }}
  ports:
    - {name: tcp-scheduler, port: 8786, targetPort: scheduler}
    - {name: http-dashboard, port: 8787, targetPort: dashboard}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "tessera.metadata" $this | nindent 2 }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- include "tessera.labels" $this | nindent 6 }}
  template:
    metadata: {{- include "tessera.podMetadata" $this | nindent 6 }}
    spec:
      {{- include "tessera.pod" $this | nindent 6 }}
      containers:
        - name: scheduler
          {{- include "tessera.container" $this | nindent 10 }}
          command: [tessera-scheduler]
          args:
            - --host=0.0.0.0
            - --port=8786
            - --dashboard-address=0.0.0.0:8787
            - --scheduler-file=/run/tessera/scheduler.json
            {{- if .journalClaim }}
            - --journal=/var/lib/tessera/journal
            {{- end }}
            {{- range .extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - {name: TESSERA_SCHEDULER, value: /run/tessera/scheduler.json}
            {{- range .env }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: scheduler, containerPort: 8786}
            - {name: dashboard, containerPort: 8787}
          startupProbe:
            httpGet: {path: /health, port: dashboard}
            periodSeconds: 2
            failureThreshold: 300
          readinessProbe:
            httpGet: {path: /health, port: dashboard}
            timeoutSeconds: 10
          livenessProbe:
            httpGet: {path: /health, port: dashboard}
            timeoutSeconds: 10
            failureThreshold: 12
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: run, mountPath: /run/tessera}
            # The scheduler looks for its keys next to the journal, or else the connection file.
            {{- if .journalClaim }}
            - {name: journal, mountPath: /var/lib/tessera}
            - {name: keys, subPath: keys, mountPath: /var/lib/tessera/journal.keys, readOnly: true}
            {{- else }}
            - {name: keys, subPath: keys, mountPath: /run/tessera/scheduler.json.keys, readOnly: true}
            {{- end }}
            {{- range .volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: run, emptyDir: {medium: Memory}}
        - {name: keys, secret: {secretName: {{ include "tessera.secret" $ | quote }}}}
        {{- with .journalClaim }}
        - {name: journal, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
        {{- range .volumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
