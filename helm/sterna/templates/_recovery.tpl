{{/* Arguments of the init container `recover` as JSON, or nothing. */}}
{{- define "sterna.recovery" -}}
{{- with .Values.recovery -}}
{{- if .acceptLossOn -}}
["cluster","recover","--accept-loss"]
{{- else if .restoreBackup -}}
["backup","restore","--all","--cluster-key","/run/sterna/recovery/cluster.key"{{ with .restoreAt }},"--at",{{ quote . }}{{ end }}{{ if .skipUnreadable }},"--skip-unreadable"{{ end }}{{ if .serveEarly }},"--serve-early"{{ end }}]
{{- else if .promote -}}
["region","promote","--accept-loss"]
{{- else if .migrateToBucket -}}
["migrate","--config","/etc/sterna/local.toml","--to","/etc/sterna/sterna.toml"]
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "sterna.recoveryChecks" -}}
{{- $wrong := list -}}
{{- $recovery := .Values.recovery -}}
{{- if gt (len (compact (values (omit $recovery "restoreAt" "skipUnreadable" "serveEarly")))) 1 -}}
{{- $wrong = append $wrong "recovery: acceptLossOn, restoreBackup, promote and migrateToBucket exclude each other. Set only one of them." -}}
{{- end -}}
{{- if and $recovery.restoreBackup (not (or .Values.bodies.bucket (.Values.backup).bucket (.Values.config.backup).store)) -}}
{{- $wrong = append $wrong "recovery.restoreBackup needs bodies.bucket, backup.bucket or config.backup, which say where the backups are." -}}
{{- end -}}
{{- if and $recovery.restoreAt (not $recovery.restoreBackup) -}}
{{- $wrong = append $wrong "recovery.restoreAt needs recovery.restoreBackup: set both, or neither." -}}
{{- end -}}
{{- if and $recovery.skipUnreadable (not $recovery.restoreBackup) -}}
{{- $wrong = append $wrong "recovery.skipUnreadable needs recovery.restoreBackup: set it to false after the restore." -}}
{{- end -}}
{{- if and $recovery.serveEarly (not $recovery.restoreBackup) -}}
{{- $wrong = append $wrong "recovery.serveEarly needs recovery.restoreBackup: set it to false after the restore." -}}
{{- end -}}
{{- if and $recovery.promote (not .Values.region.standby) -}}
{{- $wrong = append $wrong "recovery.promote needs region.standby: only a standby has a copy of all metadata." -}}
{{- end -}}
{{- if and $recovery.migrateToBucket (ne (include "sterna.engine" .) "raft") -}}
{{- $wrong = append $wrong "recovery.migrateToBucket needs bodies.bucket and the engine raft." -}}
{{- end -}}
{{- $count := int .Values.nodes.count -}}
{{- with .Values.recovery.acceptLossOn -}}
{{- $name := include "sterna.fullname" $ -}}
{{- if not (regexMatch (printf "^%s-[0-9]+$" $name) .) -}}
{{- $wrong = append $wrong (printf "recovery.acceptLossOn is %q: name the pod whose volume is left, such as %s-0." . $name) -}}
{{- else if ge (int (regexFind "[0-9]+$" .)) $count -}}
{{- $wrong = append $wrong (printf "recovery.acceptLossOn is %q, but there are only %d nodes." . $count) -}}
{{- end -}}
{{- end -}}
{{- $wrong | toJson -}}
{{- end -}}
