{{- $labels := .Values.monitoring.labels }}
{{- if .Values.monitoring.serviceMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- $metadata := include "sterna.metadata" (list . "" dict) | fromYaml }}
  {{- set $metadata "labels" (merge $metadata.labels $labels) | toYaml | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "sterna.selector" . | nindent 6 }}
  endpoints:
    - port: monitoring
      path: /metrics
      # The alert SternaVotersShareMachine needs the name of each pod's machine.
      relabelings:
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_node_name], targetLabel: node}
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_label_topology_kubernetes_io_zone], targetLabel: zone}
        {{- with .Values.monitoring.relabelings }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.monitoring.metricRelabelings }}
      metricRelabelings: {{ toJson . }}
      {{- end }}
{{- end }}
{{- if and .Values.monitoring.rules (.Files.Get "files/alerts.yaml") }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- $metadata := include "sterna.metadata" (list . "" dict) | fromYaml }}
  {{- set $metadata "labels" (merge $metadata.labels $labels) | toYaml | nindent 2 }}
spec:
  {{- $alerts := .Files.Get "files/alerts.yaml" | fromYaml }}
  {{- $namespace := include "sterna.namespace" . }}
  {{- range $rule := (first $alerts.groups).rules }}
  {{- /* Limits each metric to the namespace, so that a healthy installation elsewhere hides no alert. */}}
  {{- $limited := regexReplaceAll `\b(sterna_\w+|process_\w+|up)\b` $rule.expr (printf `${1}{namespace=%q}` $namespace) }}
  {{- $_ := set $rule "expr" (replace "}{" ", " $limited) }}
  {{- $_ := set $rule.labels "namespace" $namespace }}
  {{- with $.Values.monitoring.runbookUrl }}
  {{- $_ := set $rule.annotations "runbook_url" . }}
  {{- end }}
  {{- end }}
  {{- $alerts | toYaml | nindent 2 }}
{{- end }}
{{- if and .Values.monitoring.dashboard (.Files.Get "files/dashboard.json") }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- $metadata := include "sterna.metadata" (list . "-dashboard" dict) | fromYaml }}
  {{- set $metadata "labels" (merge $metadata.labels (dict "grafana_dashboard" "1") $labels) | toYaml | nindent 2 }}
data:
  sterna.json: {{ .Files.Get "files/dashboard.json" | toJson }}
{{- end }}
