{{- if and .Values.test.existingSecret .Values.mail.ports.submissions .Values.mail.ports.imaps }}
{{- $name := include "sterna.fullname" . }}
{{- $annotations := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
# `helm test` sends a message through the Service and reads it on each node.
apiVersion: v1
kind: Pod
metadata:
  {{- $metadata := include "sterna.metadata" (list . "-test" $annotations) | fromYaml }}
  {{- /* One label is left out, so that the selector for nodes does not match this test pod. */}}
  {{- set $metadata "labels" (omit $metadata.labels "app.kubernetes.io/name") | toYaml | nindent 2 }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ . }}
    {{- end }}
  {{- end }}
  securityContext:
    runAsNonRoot: true
    seccompProfile: {type: RuntimeDefault}
    {{- if not .Values.openshift }}
    runAsUser: 10001
    {{- end }}
  containers:
    - name: probe
      image: {{ include "sterna.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        - probe
        - $(ADDRESS)
        - --submissions={{ $name }}{{ if eq .Values.mail.clientAddress "Proxy" }}-internal{{ end }}:{{ .Values.mail.ports.submissions }}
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
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
{{- end }}
