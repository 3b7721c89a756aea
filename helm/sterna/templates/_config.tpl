{{/* The metadata engine. The default is "raft" if the storage for bodies is shared, so that nodes can be added. */}}
{{- define "sterna.engine" -}}
{{- $shared := or .Values.bodies.bucket (dig "bodies" "folder" "" .Values.config) -}}
{{- dig "metadata" "engine" ((.Values.metadata).engine | default (ternary "raft" "local" (not (empty $shared)))) .Values.config -}}
{{- end -}}

{{- define "sterna.moveTo" -}}
{{- dig "metadata" "move_to" (.Values.metadata).moveTo .Values.config | default "" -}}
{{- end -}}

{{/* Conditions: each is "true" or empty. */}}
{{- define "sterna.isCluster" -}}
{{- if ne (include "sterna.engine" .) "local" }}true{{ end -}}
{{- end -}}

{{- define "sterna.usesRaft" -}}
{{- if eq "raft" (include "sterna.engine" .) (include "sterna.moveTo" .) }}true{{ end -}}
{{- end -}}

{{- define "sterna.usesFoundationdb" -}}
{{- if eq "foundationdb" (include "sterna.engine" .) (include "sterna.moveTo" .) }}true{{ end -}}
{{- end -}}

{{- define "sterna.isBackupRegion" -}}
{{- $region := .Values.region -}}
{{- if or $region.primary (ne ($region.primaryName | default $region.name) $region.name) }}true{{ end -}}
{{- end -}}

{{- define "sterna.metadataConfig" -}}
engine: {{ include "sterna.engine" . }}
{{- with include "sterna.moveTo" . }}
move_to: {{ . }}
{{- end }}
{{- with .Values.foundationdb }}
{{- if .configMap }}
cluster_file: /run/sterna/fdb-cluster/fdb.cluster
{{- end }}
{{- with .clientImages }}
client_library: /run/sterna/fdb-client/libfdb_c_0.so
{{- if rest . }}
client_library_folder: /run/sterna/fdb-other-clients
{{- end }}
{{- end }}
{{- with .prefix }}
prefix: {{ . | quote }}
{{- end }}
{{- end }}
{{- end -}}

{{/*
The number of voters. Changing it restarts all nodes. The default is at most three, so that adding or removing
pods does not change the voters.
*/}}
{{- define "sterna.voters" -}}
{{- .Values.nodes.voters | default (ternary 3 1 (ge (int .Values.nodes.count) 3)) -}}
{{- end -}}

{{/* Writes a value as TOML. Helm reads all numbers as floating-point numbers; JSON strings are TOML strings. */}}
{{- define "sterna.tomlValue" -}}
{{- if kindIs "map" . -}}
{ {{- range $index, $key := keys . | sortAlpha }}{{ if $index }}, {{ end }}{{ $key }} = {{ include "sterna.tomlValue" (get $ $key) }}{{ end -}} }
{{- else if kindIs "slice" . -}}
[{{- range $index, $item := . }}{{ if $index }}, {{ end }}{{ include "sterna.tomlValue" $item }}{{ end -}}]
{{- else if kindIs "string" . -}}
{{ toRawJson . }}
{{- else if and (kindIs "float64" .) (eq (floor .) .) -}}
{{ int64 . }}
{{- else -}}
{{ . }}
{{- end -}}
{{- end -}}

{{- define "sterna.bodiesConfig" -}}
{{- $bodies := .Values.bodies -}}
{{- if $bodies.bucket -}}
store: {{ $bodies.store }}
bucket: {{ $bodies.bucket | quote }}
{{- range $key := list "prefix" "region" "endpoint" "account" }}
{{- with get $bodies $key }}
{{ $key }}: {{ . | quote }}
{{- end }}
{{- end }}
{{- if not (kindIs "invalid" $bodies.diskCacheGiB) }}
disk_cache_octets: {{ mul $bodies.diskCacheGiB 1073741824 }}
{{- end }}
{{- if $bodies.plainHttp }}
plain_http: true
{{- end }}
{{- if $bodies.credentials.file }}
credentials: file
credentials_file: /run/sterna/bucket/{{ $bodies.credentials.file }}
{{- else }}
credentials: {{ ternary "environment" "instance" (ne $bodies.credentials.existingSecret "") }}
{{- end }}
{{- else -}}
store: folder
{{- end -}}
{{- end -}}

{{/* Listen addresses of the mail services, and the ports that expect a PROXY header. */}}
{{- define "sterna.listenConfig" -}}
{{- $config := dict "smtp" dict "imap" dict "pop3" dict "managesieve" dict "public" dict -}}
{{- $proxied := eq .Values.mail.clientAddress "Proxy" -}}
{{- $ports := list -}}
{{- range $name, $service := include "sterna.services" . | fromYaml -}}
{{- $listen := list -}}
{{- if get $.Values.mail.ports $name -}}
{{- $listen = append $listen (printf "[::]:%d" (int $service.port)) -}}
{{- if $proxied -}}
{{- $listen = append $listen (printf "[::]:%d" (int $service.proxy)) -}}
{{- $ports = append $ports $service.proxy -}}
{{- end -}}
{{- end -}}
{{- $_ := set (get $config $service.section) $service.key $listen -}}
{{- end -}}
{{- if $proxied -}}
{{- $_ := set $config "proxy_protocol" (dict "networks" .Values.mail.trustedBalancers "ports" $ports) -}}
{{- else if eq .Values.mail.clientAddress "Hidden" -}}
{{- $private := list "10.0.0.0/8" "172.16.0.0/12" "192.168.0.0/16" "100.64.0.0/10" "fc00::/7" -}}
{{- $_ := set $config "login" (dict "shared_sources" (.Values.mail.trustedBalancers | default $private)) -}}
{{- end -}}
{{- toYaml $config -}}
{{- end -}}

{{- define "sterna.clusterConfig" -}}
listen: ["[::]:8426"]
secret_file: /run/sterna/join/secret
{{- with .Values.region.name }}
region: {{ . | quote }}
{{- if include "sterna.usesFoundationdb" $ }}
primary_region: {{ $.Values.region.primaryName | default . | quote }}
{{- end }}
{{- end }}
{{- if .Values.region.standby }}
standby: true
{{- end }}
{{- if include "sterna.usesRaft" . }}
voters:
{{- with .Values.region.primary }}
  {{- toYaml . | nindent 2 }}
{{- else }}
{{- range $index := until (int (include "sterna.voters" $)) }}
  - {{ include "sterna.fullname" $ }}-{{ $index }}.{{ include "sterna.nodeDomain" $ }}:8426
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Domain below which the other nodes find each pod. */}}
{{- define "sterna.nodeDomain" -}}
{{- default (printf "%s-nodes.%s.svc" (include "sterna.fullname" .) .Release.Namespace) .Values.region.domain -}}
{{- end -}}

{{- define "sterna.serverConfig" -}}
host_name: {{ .Values.hostName }}
public_names: {{ include "sterna.publicNames" . }}
data: /var/lib/sterna/data
# Time for balancers to notice that a node is not ready any more.
closing_delay_seconds: 10
shutdown_grace_seconds: 30
{{- end -}}

{{- define "sterna.outboundConfig" -}}
public_addresses: {{ .Values.outbound.addresses | toJson }}
{{- with .Values.outbound.relay }}
{{- if .host }}
route:
  - domain: "*"
    host: {{ .host | quote }}
    port: {{ .port }}
    {{- if .login }}
    login: {{ .login | quote }}
    password_file: /run/sterna/relay/password
    {{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The whole configuration as YAML: the settings derived from the values, overridden by `config`. */}}
{{- define "sterna.config" -}}
{{- $config := include "sterna.listenConfig" . | fromYaml -}}
{{- $_ := set $config "server" (include "sterna.serverConfig" . | fromYaml) -}}
{{- $_ := set $config "metadata" (include "sterna.metadataConfig" . | fromYaml) -}}
{{- $_ := set $config "monitoring" (dict "listen" (list "[::]:8427")) -}}
{{- $_ := set $config "bodies" (include "sterna.bodiesConfig" . | fromYaml) -}}
{{- if include "sterna.isCluster" . -}}
{{- $_ := set $config "cluster" (include "sterna.clusterConfig" . | fromYaml) -}}
{{- end -}}
{{- if include "sterna.tlsSecret" . -}}
{{- $_ := set $config "tls" (dict "certificate" "/run/sterna/tls/tls.crt" "key" "/run/sterna/tls/tls.key") -}}
{{- end -}}
{{- if .Values.tls.acme.enabled -}}
{{- $acme := dict "enabled" true "challenge" "tls-alpn-01" -}}
{{- with .Values.tls.acme.contact }}{{ $_ := set $acme "contact" . }}{{ end -}}
{{- $_ := set $config "acme" $acme -}}
{{- end -}}
{{- $_ := set $config "outbound" (include "sterna.outboundConfig" . | fromYaml) -}}
{{- mergeOverwrite $config (deepCopy .Values.config) | toYaml -}}
{{- end -}}

{{/* sterna.toml */}}
{{- define "sterna.toml" -}}
# Written by the Helm chart from its values.
{{- range $section, $settings := include "sterna.config" . | fromYaml }}

[{{ $section }}]
{{- range $key, $value := $settings }}
{{- if not (kindIs "invalid" $value) }}
{{ $key }} = {{ include "sterna.tomlValue" $value }}
{{- end }}
{{- end }}
{{- end }}
{{ end -}}

{{- define "sterna.configMap" -}}
{{ include "sterna.fullname" . }}-{{ include "sterna.toml" . | sha256sum | trunc 10 }}
{{- end -}}
