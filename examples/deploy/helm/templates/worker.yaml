# SPDX-License-Identifier: Apache-2.0
{{- $this := dict "Release" .Release "Values" .Values "role" "worker" }}
{{- with .Values.worker }}
{{- /* spillSize describes the chart's own volume, and not a directory that extraArgs names. */}}
{{- $spillsElsewhere := regexMatch "(^| )--(spill-dir|local-directory)" (join " " .extraArgs) }}
{{- $spillSize := ternary "" .spillSize $spillsElsewhere }}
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
      # Only this container sees the scheduler's secret key. It leaves the worker those of a member.
      initContainers:
        - name: keys
          {{- include "tessera.container" $this | nindent 10 }}
          command: [sh, -c, 'umask 077 && tessera keys /run/tessera/keys > /etc/tessera/keys']
          volumeMounts:
            - {name: keys, mountPath: /run/tessera, readOnly: true}
            - {name: tessera-member-keys, mountPath: /etc/tessera}
      containers:
        - name: worker
          {{- include "tessera.container" $this | nindent 10 }}
          command: [tessera-worker]
          args:
            - --name=$(POD_NAME)
            - --host=$(POD_IP)
            - --port=8788
            - --local-directory=/tmp
            {{- with ((.resources).limits).memory }}
            - --memory-limit={{ include "tessera.budget" . }}
            {{- end }}
            {{- with $spillSize }}
            - --spill-dir=/var/spool/tessera
            - --spill-limit={{ include "tessera.budget" . }}
            {{- end }}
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
            - {name: tessera-member-keys, mountPath: /etc/tessera, readOnly: true}
            {{- if $spillSize }}
            - {name: tessera-spill, mountPath: /var/spool/tessera}
            {{- end }}
            {{- range .volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: keys, secret: {secretName: {{ include "tessera.secret" $ | quote }}}}
        - {name: tessera-member-keys, emptyDir: {medium: Memory}}
        {{- with $spillSize }}
        - {name: tessera-spill, emptyDir: {sizeLimit: {{ quote . }}}}
        {{- end }}
        {{- range .volumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
