{{- if (.Values.rspamd).enabled }}
{{- $files := include "sterna.rspamdFiles" . | fromYaml }}
{{- range $file, $text := .Values.rspamd.config }}{{ $_ := set $files (print "local." $file) $text }}{{ end }}
{{- $ports := dict "scan" 11333 "controller" 11334 }}
{{ include "sterna.filter" (dict "root" . "name" "rspamd" "ports" $ports "files" $files "pod" (include "sterna.rspamdPod" .)) }}
{{- if not .Values.rspamd.existingSecret }}
{{- $present := dig "data" "password" "" (lookup "v1" "Secret" (include "sterna.namespace" .) (include "sterna.rspamdSecret" .)) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "sterna.metadata" (list . "-rspamd" dict) | nindent 2 }}
data:
  password: {{ $present | default (randAlphaNum 40 | b64enc) }}
{{- end }}
{{- end }}
