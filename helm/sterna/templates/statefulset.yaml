{{- include "sterna.checks" . }}
{{- if not (.Values.witness).enabled }}
{{- $survivor := .Values.recovery.acceptLossOn }}
{{- if and (include "sterna.recovery" .) (not $survivor) }}
{{- $survivor = printf "%s-0" (include "sterna.fullname" .) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "sterna.metadata" (list . "" dict) | nindent 2 }}
spec:
  serviceName: {{ include "sterna.fullname" . }}-nodes
  {{- if $survivor }}
  replicas: 1
  ordinals: {start: {{ regexFind "[0-9]+$" $survivor }}}
  {{- else }}
  replicas: {{ .Values.nodes.count }}
  {{- end }}
  # The nodes create the cluster together. If pods started one by one, the first would never become ready.
  podManagementPolicy: Parallel
  minReadySeconds: {{ dig "minReadySeconds" 5 .Values.AsMap | int }}
  {{- with .Values.updateStrategy }}
  updateStrategy: {{ toJson . }}
  {{- end }}
  revisionHistoryLimit: 3
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      {{- include "sterna.selector" . | nindent 6 }}
  template:
    {{- include "sterna.pod" (set (omit . "") "isFrontend" false) | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          {{- include "sterna.selector" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.nodes.volume.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.nodes.volume.size }}
{{- end }}
