{{- $frontends := .Values.frontends }}
{{- $scales := $frontends.autoscaling.enabled }}
{{- if and (or $scales $frontends.count) (not (include "sterna.recovery" .)) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "sterna.metadata" (list . "-frontend" dict) | nindent 2 }}
spec:
  {{- if not $scales }}
  replicas: {{ $frontends.count }}
  {{- end }}
  revisionHistoryLimit: 3
  minReadySeconds: {{ dig "minReadySeconds" 5 .Values.AsMap | int }}
  strategy:
    # With HostPort, the old pod stops before the new pod starts, because two pods cannot use the same port
    # of a machine.
    {{- if eq .Values.mail.type "HostPort" }}
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
    {{- else }}
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
    {{- end }}
  selector:
    matchLabels:
      {{- include "sterna.frontendSelector" . | nindent 6 }}
  template:
    {{- include "sterna.pod" (set (omit . "") "isFrontend" true) | nindent 4 }}
{{- if $scales }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  {{- include "sterna.metadata" (list . "-frontend" dict) | nindent 2 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ include "sterna.fullname" . }}-frontend}
  minReplicas: {{ $frontends.autoscaling.min }}
  maxReplicas: {{ $frontends.autoscaling.max }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: {{ $frontends.autoscaling.cpuPercent }}}
  behavior:
    # Removing a pod closes the connections of its clients, so the autoscaler scales down slowly.
    scaleDown:
      stabilizationWindowSeconds: 600
      policies: [{type: Pods, value: 1, periodSeconds: 120}]
{{- end }}
{{- end }}
