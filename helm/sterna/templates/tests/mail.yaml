{{- if not (.Values.witness).enabled }}
{{- $name := include "sterna.fullname" . }}
{{- $annotations := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
apiVersion: v1
kind: Pod
metadata:
  {{- $metadata := include "sterna.metadata" (list . "-test" $annotations) | fromYaml }}
  {{- /* One label is left out, so that the selector for nodes does not match this test pod. */}}
  {{- set $metadata "labels" (omit $metadata.labels "app.kubernetes.io/name") | toYaml | nindent 2 }}
spec:
  restartPolicy: Never
  {{- include "sterna.podSettings" . | nindent 2 }}
  containers:
    {{- if and .Values.test.existingSecret .Values.mail.ports.submissions .Values.mail.ports.imaps }}
    # Sends a message through the Service and reads it on each node.
    - name: probe
      image: {{ include "sterna.image" . }}
      imagePullPolicy: {{ include "sterna.pullPolicy" . }}
      args:
        - probe
        - $(ADDRESS)
        - --submissions={{ include "sterna.internalService" . }}:{{ .Values.mail.ports.submissions }}
        {{- range $index := until (int .Values.nodes.count) }}
        - --imaps={{ $name }}-{{ $index }}.{{ $name }}-nodes:2993
        {{- else }}
        - --imaps={{ $name }}-nodes:2993
        {{- end }}
      env:
        - name: ADDRESS
          valueFrom: {secretKeyRef: {name: {{ .Values.test.existingSecret }}, key: address}}
        - name: STERNA_PROBE_PASSWORD
          valueFrom: {secretKeyRef: {name: {{ .Values.test.existingSecret }}, key: password}}
    {{- else }}
    - name: health
      image: {{ .Values.test.image | default (list (.Values.global).imageRegistry "busybox:1.37" | compact | join "/") }}
      command: [sh, -c, {{ .Files.Get "files/health.sh" | toJson }}, health]
      args:
        {{- range $index := until (int .Values.nodes.count) }}
        - {{ $name }}-{{ $index }}.{{ $name }}-nodes
        {{- else }}
        - {{ $name }}-nodes
        {{- end }}
      env:
        - {name: VOTERS, value: "{{ ternary (len (include "sterna.voterPods" . | fromYamlArray)) 0 (empty (include "sterna.moveTo" .)) }}"}
        - {name: MAY_BE_BACKUP, value: "{{ include "sterna.hasRaftRegion" . }}"}
        - {name: SMTP_HOST, value: {{ include "sterna.internalService" . }}}
        - {name: SMTP_PORT, value: {{ .Values.mail.ports.smtp | default "" | quote }}}
    {{- end }}
      securityContext: {{ include "sterna.securityContext" . }}
{{- end }}
