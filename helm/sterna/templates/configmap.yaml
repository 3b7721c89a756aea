{{- if not (.Values.witness).enabled }}
# The ConfigMap's name contains a hash of its content, and Helm keeps the previous ConfigMap. If an old pod
# restarts during an upgrade, it therefore still finds its old settings.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- $metadata := include "sterna.metadata" (list . "" (dict "helm.sh/resource-policy" "keep")) | fromYaml }}
  {{- set $metadata "name" (include "sterna.configMap" .) | toYaml | nindent 2 }}
immutable: true
data:
  sterna.toml: |
    {{- include "sterna.toml" . | nindent 4 }}
  {{- with include "sterna.frontendToml" . }}
  frontend.toml: |
    {{- . | nindent 4 }}
  {{- end }}
  {{- with include "sterna.localToml" . }}
  local.toml: |
    {{- . | nindent 4 }}
  {{- end }}
{{- end }}
