{{- if not (.Values.witness).enabled }}
# The name contains a hash of the settings that need a restart, so their change replaces the pods. Helm keeps the previous
# ConfigMap for an old pod that restarts meanwhile. Other settings change in place, and the running pods read them.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- $metadata := include "sterna.metadata" (list . "" (dict "helm.sh/resource-policy" "keep")) | fromYaml }}
  {{- set $metadata "name" (include "sterna.configMap" .) | toYaml | nindent 2 }}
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
