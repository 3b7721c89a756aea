{{/* The entries of `jobs`, and the one that applies `directory`, as YAML. */}}
{{- define "sterna.jobs" -}}
{{- range $name, $job := .Values.jobs }}
{{- if $job }}
{{ quote $name }}: {{ toJson $job }}
{{- end }}
{{- end }}
{{- $directory := .Values.directory | default dict }}
{{- if or $directory.content $directory.existingSecret }}
directory:
  args:
    - apply
    {{- if $directory.content }}
    - --file=/run/sterna/directory/values.json
    {{- end }}
    {{- if $directory.existingSecret }}
    - --file=/run/sterna/directory/directory.toml
    {{- end }}
  volumeMounts: [{name: directory, mountPath: /run/sterna/directory, readOnly: true}]
  volumes:
    - name: directory
      projected:
        sources:
          {{- if $directory.content }}
          - secret: {name: {{ include "sterna.fullname" . }}{{ include "sterna.directorySuffix" . }}}
          {{- end }}
          {{- with $directory.existingSecret }}
          - secret: {name: {{ . }}}
          {{- end }}
{{- end }}
{{- end -}}

{{- define "sterna.directorySuffix" -}}
-directory-{{ toJson .Values.directory.content | sha256sum | trunc 8 }}
{{- end -}}

{{/* The pod template of a Job: (list $ job). */}}
{{- define "sterna.jobPod" -}}
{{- $job := last . -}}
{{- with first . -}}
metadata:
  labels: {{ merge (include "sterna.jobSelector" . | fromYaml) .Values.podLabels | toJson }}
spec:
  restartPolicy: Never
  {{- include "sterna.podSettings" . | nindent 2 }}
  containers:
    - name: sterna
      image: {{ include "sterna.image" . }}
      imagePullPolicy: {{ include "sterna.pullPolicy" . }}
      args: {{ toJson $job.args }}
      env:
        - {name: STERNA_SERVER, value: "http://{{ include "sterna.fullname" . }}-admin:8425"}
        - name: STERNA_TOKEN
          valueFrom: {secretKeyRef: {name: {{ (.Values.adminApi).existingSecret | quote }}, key: token}}
      resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 1Gi}}
      securityContext: {{ include "sterna.securityContext" . }}
      {{- with $job.volumeMounts }}
      volumeMounts: {{ toJson . }}
      {{- end }}
  {{- with $job.volumes }}
  volumes: {{ toJson . }}
  {{- end }}
{{- end -}}
{{- end -}}
