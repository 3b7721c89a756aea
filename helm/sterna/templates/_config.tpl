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

{{/* Whether the regions can change their roles while they run. The values then do not show which is the primary one. */}}
{{- define "sterna.hasRaftRegion" -}}
{{- if and .Values.region.name (eq (include "sterna.engine" .) "raft") (not (include "sterna.moveTo" .)) }}true{{ end -}}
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

{{/* Settings of a bucket: (list $ "bodies"), (list $ "standbyBodies") or (list $ "backup"). */}}
{{- define "sterna.bucketConfig" -}}
{{- $values := (first .).Values -}}
{{- $bucket := get $values (last .) -}}
{{- $shared := $values.bodies.credentials -}}
store: {{ $bucket.store | default "s3" }}
{{- range $key := list "bucket" "prefix" "region" "endpoint" "account" }}
{{- with get $bucket $key }}
{{ $key }}: {{ . | quote }}
{{- end }}
{{- end }}
{{- if not (kindIs "invalid" $bucket.diskCacheGiB) }}
disk_cache_octets: {{ mul $bucket.diskCacheGiB 1073741824 }}
{{- end }}
{{- if not (kindIs "invalid" $bucket.intervalSeconds) }}
interval_seconds: {{ int64 $bucket.intervalSeconds }}
{{- end }}
{{- if $bucket.plainHttp }}
plain_http: true
{{- end }}
{{- if $bucket.caSecret }}
authority: /run/sterna/{{ last . | kebabcase }}-authority/ca.crt
{{- end }}
{{- if and (ne (last .) "bodies") ($bucket.credentials).file }}
credentials: file
credentials_file: /run/sterna/{{ last . | kebabcase }}-credentials/{{ $bucket.credentials.file }}
{{- else if $shared.file }}
credentials: file
credentials_file: /run/sterna/bucket/{{ $shared.file }}
{{- else }}
credentials: {{ ternary "environment" "instance" (ne $shared.existingSecret "") }}
{{- end }}
{{- end -}}

{{/*
Checks of incoming mail if all clients have the balancer's address. If that is a public
one, SPF fails for every sender, so a failed DMARC must not decide alone. A limit for one client would stop all.
*/}}
{{- define "sterna.hiddenPolicy" -}}
dmarc_fail: accept
unknown_recipients: 0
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
{{- $_ := set $config "policy" (include "sterna.hiddenPolicy" . | fromYaml) -}}
{{- end -}}
{{- toYaml $config -}}
{{- end -}}

{{- define "sterna.clusterConfig" -}}
listen: ["[::]:8426"]
secret_file: /run/sterna/join/secret
{{- with .Values.region.name }}
region: {{ . | quote }}
{{- if include "sterna.usesFoundationdb" $ }}
primary_region: {{ and (not $.Values.recovery.promote) $.Values.region.primaryName | default . | quote }}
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

{{- define "sterna.failoverConfig" -}}
witness: {{ .Values.failover.witness | quote }}
secret_file: /run/sterna/witness/secret
{{- with .Values.failover.maxLagSeconds }}
max_lag_seconds: {{ int64 . }}
{{- end }}
{{- end -}}

{{/* Domain below which the other nodes find each pod. */}}
{{- define "sterna.nodeDomain" -}}
{{- default (printf "%s-nodes.%s.svc" (include "sterna.fullname" .) (include "sterna.namespace" .)) .Values.region.domain -}}
{{- end -}}

{{- define "sterna.serverConfig" -}}
host_name: {{ .Values.hostName }}
{{- with .Values.publicNames }}
public_names: {{ toJson . }}
{{- end }}
data: /var/lib/sterna/data
# Time for balancers to notice that a node is not ready any more.
closing_delay_seconds: 10
{{- end -}}

{{- define "sterna.outboundConfig" -}}
{{- with .Values.outbound.addresses }}
public_addresses: {{ toJson . }}
{{- end }}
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
    {{- with .dkimSignatures }}
    dkim_signatures: {{ . | quote }}
    {{- end }}
    {{- if kindIs "bool" .emptySender }}
    empty_sender: {{ .emptySender }}
    {{- end }}
    {{- if kindIs "bool" .foreignAuthors }}
    foreign_authors: {{ .foreignAuthors }}
    {{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/*
The whole configuration as YAML: the settings derived from the values, overridden by `config`. It repeats no default,
because a setting in the file hides the one of `sterna config set`.
*/}}
{{- define "sterna.config" -}}
{{- $config := include "sterna.listenConfig" . | fromYaml -}}
{{- $_ := set $config "server" (include "sterna.serverConfig" . | fromYaml) -}}
{{- $_ := set $config "metadata" (include "sterna.metadataConfig" . | fromYaml) -}}
{{- $_ := set $config "monitoring" (dict "listen" (list "[::]:8427")) -}}
{{- $_ := set $config "bodies" (dict "store" "folder") -}}
{{- range $section := list "bodies" "backup" -}}
{{- if (index $.Values $section).bucket -}}
{{- $_ := set $config $section (include "sterna.bucketConfig" (list $ $section) | fromYaml) -}}
{{- end -}}
{{- end -}}
{{- if (.Values.standbyBodies).bucket -}}
{{- $_ := set $config "standby" (dict "bodies" (include "sterna.bucketConfig" (list . "standbyBodies") | fromYaml)) -}}
{{- end -}}
{{- if (.Values.failover).witness -}}
{{- $_ := set $config "failover" (include "sterna.failoverConfig" . | fromYaml) -}}
{{- end -}}
{{- if (.Values.adminApi).existingSecret -}}
{{- $_ := set $config "http" (dict "tls_listen" (list "[::]:8429") "token_file" "/run/sterna/admin-api/token") -}}
{{- end -}}
{{- if (.Values.ingress).host -}}
{{- $_ := set $config.public (ternary "console" "jmap" (dig "console" true .Values.ingress)) true -}}
{{- end -}}
{{- if and (.Values.jmap).public .Values.mail.ports.https -}}
{{- $_ := set $config.public "jmap" true -}}
{{- end -}}
{{- with .Values.mail.ports.https -}}
{{- $_ := set $config.public "dav_port" (int .) -}}
{{- end -}}
{{- range $service := list "dav" "webmail" -}}
{{- $isPublic := (index $.Values $service | default dict).public -}}
{{- if and (kindIs "bool" $isPublic) $.Values.mail.ports.https -}}
{{- $_ := set $config.public $service $isPublic -}}
{{- end -}}
{{- end -}}
{{- with (.Values.jmap).origins -}}
{{- $_ := set $config "http" (merge (dict "cors_origins" .) ($config.http | default dict)) -}}
{{- end -}}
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
{{- with include "sterna.filtersConfig" . | fromYaml }}{{ $_ := set $config "filters" . }}{{ end -}}
{{- with include "sterna.outboundConfig" . | fromYaml }}{{ $_ := set $config "outbound" . }}{{ end -}}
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

{{/* sterna.toml of the frontends, if it differs: they cannot be standbys. A backup region has no frontends. */}}
{{- define "sterna.frontendToml" -}}
{{- if and .Values.region.standby (not (include "sterna.isBackupRegion" .)) -}}
{{- include "sterna.toml" . | replace "\nstandby = true\n" "\n" -}}
{{- end -}}
{{- end -}}

{{/* The installation from which recovery.migrateToBucket copies. */}}
{{- define "sterna.localToml" -}}
{{- if .Values.recovery.migrateToBucket -}}
[server]
host_name = {{ .Values.hostName | quote }}
data = {{ (include "sterna.serverConfig" . | fromYaml).data | quote }}
{{- end -}}
{{- end -}}

{{/*
The settings whose change replaces the pods, as JSON. That includes each one that names a file: the old pods may lack the
file, and `sterna check` only warns of that.
*/}}
{{- define "sterna.restartSettings" -}}
{{- $lists := .Files.Get "files/at-once.yaml" | fromYaml -}}
{{- $found := dict -}}
{{- range $section, $settings := include "sterna.config" . | fromYaml -}}
{{- range $key, $value := $settings -}}
{{- $name := printf "%s.%s" $section $key -}}
{{- $isAtOnce := and (or (has $section $lists.include) (has $name $lists.include)) (not (has $name $lists.except)) -}}
{{- if or (not $isAtOnce) (regexMatch `(_file|authority)":|:"/` (toJson (dict $key $value))) -}}
{{- $_ := set $found $name $value -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toJson $found -}}
{{- end -}}

{{- define "sterna.configMap" -}}
{{ include "sterna.fullname" . }}-{{ print (include "sterna.restartSettings" .) (empty (include "sterna.frontendToml" .)) (include "sterna.localToml" .) | sha256sum | trunc 10 }}
{{- end -}}
