{{- if and .Values.podDisruptionBudget.enabled (not (.Values.witness).enabled) }}
{{- if gt (int .Values.nodes.count) 1 }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "sterna.metadata" (list . "" dict) | nindent 2 }}
spec:
  maxUnavailable: 1
  # A pod that is not ready can be evicted as long as enough other pods are ready.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    {{- include "sterna.nodePods" . | nindent 4 }}
{{- end }}
{{- if or .Values.frontends.autoscaling.enabled .Values.frontends.count }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "sterna.metadata" (list . "-frontend" dict) | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    {{- include "sterna.frontendPods" . | nindent 4 }}
{{- end }}
{{- end }}
