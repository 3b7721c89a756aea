{{/* Names of the pods that vote, or would after a switch or promotion, as a YAML list. */}}
{{- define "sterna.voterPods" -}}
{{- if and (include "sterna.usesRaft" .) (or .Values.region.standby (not (include "sterna.isBackupRegion" .))) -}}
{{- range until (int (include "sterna.voters" .)) }}
- {{ include "sterna.fullname" $ }}-{{ . }}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* "true" if voters may share a machine. Those that do already must be able to restart where their volumes are. */}}
{{- define "sterna.sharesMachines" -}}
{{- $machines := (include "sterna.installed" . | fromJson).machines -}}
{{- if or .Values.nodes.shareMachines (lt (len (uniq $machines)) (len $machines)) }}true{{ end -}}
{{- end -}}

{{/* The topologySpreadConstraints of "sterna.pod". */}}
{{- define "sterna.spread" -}}
{{- $pods := include (ternary "sterna.frontendPods" "sterna.nodePods" .isFrontend) . | fromYaml -}}
{{- $voters := include "sterna.voterPods" . | fromYamlArray -}}
{{- $keys := list -}}
{{- range .Values.topologySpreadConstraints }}
{{- $keys = append $keys .topologyKey }}
- {{ toJson . }}
{{- end }}
{{- if has "kubernetes.io/hostname" $keys }}
{{- else if and (not .isFrontend) (gt (len $voters) 1) (not (include "sterna.sharesMachines" .)) }}
# At most one voter on each machine. An anti-affinity would also keep the pods that do not vote from these machines.
- topologyKey: kubernetes.io/hostname
  maxSkew: 1
  minDomains: {{ len $voters }}
  whenUnsatisfiable: DoNotSchedule
  labelSelector:
    matchExpressions:
      - {key: statefulset.kubernetes.io/pod-name, operator: In, values: {{ toJson $voters }}}
{{- else if not $keys }}
- topologyKey: kubernetes.io/hostname
  maxSkew: 1
  whenUnsatisfiable: {{ if or .isFrontend (include "sterna.sharesMachines" .) }}ScheduleAnyway{{ else }}DoNotSchedule{{ end }}
  # Ignores machines with taints, such as lost machines, so that their pods can move.
  nodeTaintsPolicy: Honor
  labelSelector: {{ toJson $pods }}
{{- end }}
{{- if not $keys }}
- topologyKey: topology.kubernetes.io/zone
  maxSkew: 1
  whenUnsatisfiable: ScheduleAnyway
  labelSelector: {{ toJson $pods }}
{{- end }}
{{- end -}}
