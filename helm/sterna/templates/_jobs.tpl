{{/* Seconds until the `notAfter` of a Job, negative if that has passed. Empty if it is not a time. */}}
{{- define "sterna.secondsLeft" -}}
{{- $time := toDate "2006-01-02T15:04Z07:00" (printf "%sZ" .notAfter) -}}
{{- if not $time.IsZero }}{{ sub $time.Unix now.Unix }}{{ end -}}
{{- end -}}

{{- define "sterna.hasExpired" -}}
{{- if and . .notAfter (lt (include "sterna.secondsLeft" . | int64) 0) }}true{{ end -}}
{{- end -}}

{{/* The entries of `jobs` that have not expired, and the one that applies `directory`, as YAML. */}}
{{- define "sterna.jobs" -}}
{{- range $name, $job := .Values.jobs }}
{{- if and $job (not (include "sterna.hasExpired" $job)) }}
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
    {{- if $directory.force }}
    - --force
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

{{/* The pod template of a Job: (list $ name job). */}}
{{- define "sterna.jobPod" -}}
{{- $labels := dict "app.kubernetes.io/component" (index . 1) -}}
{{- $job := last . -}}
{{- with first . -}}
metadata:
  labels: {{ merge $labels (include "sterna.jobSelector" . | fromYaml) .Values.podLabels | toJson }}
spec:
  restartPolicy: Never
  {{- include "sterna.podSettings" . | nindent 2 }}
  containers:
    - name: sterna
      image: {{ include "sterna.image" . }}
      imagePullPolicy: {{ include "sterna.pullPolicy" . }}
      {{- if $job.notAfter }}
      # `helm rollback` creates the Job again from a stored manifest, so the command checks the time too.
      args: {{ prepend $job.args (printf "--not-after=%s" $job.notAfter) | toJson }}
      {{- else }}
      args: {{ toJson $job.args }}
      {{- end }}
      env:
        # The key of this port's TLS is derived from the token.
        - {name: STERNA_SERVER, value: "https://{{ include "sterna.fullname" . }}-admin:8429"}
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
