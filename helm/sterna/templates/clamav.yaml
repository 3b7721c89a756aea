{{- if (.Values.clamav).enabled }}
{{- $files := include "sterna.clamavFiles" . | fromYaml }}
{{ include "sterna.filter" (dict "root" . "name" "clamav" "ports" (dict "scan" 3310) "files" $files "pod" (include "sterna.clamavPod" .)) }}
{{- end }}
