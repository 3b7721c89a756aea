{{/* Finds conflicting values, which the schema cannot detect. Fails with one message for each conflict. */}}
{{- define "sterna.checks" -}}
{{- $wrong := list -}}
{{- $subjects := list "node" "image" "job" "metadata" "bucket" "credential" "mail" "region" "failover" "recovery" "config" "filter" "upgrade" -}}
{{- if (.Values.witness).enabled }}{{ $subjects = list "image" "witness" "filter" }}{{ end -}}
{{- range $subjects -}}
{{- $wrong = concat $wrong (include (printf "sterna.%sChecks" .) $ | fromJsonArray) -}}
{{- end -}}
{{- if $wrong -}}
{{- fail (printf "\n\n  %s\n" (join "\n  " $wrong)) -}}
{{- end -}}
{{- end -}}

{{- define "sterna.nodeChecks" -}}
{{- $wrong := list -}}
{{- $count := int .Values.nodes.count -}}
{{- if not .Values.hostName -}}
{{- $wrong = append $wrong "hostName is required: the public name of the mail server, such as mail.example.org." -}}
{{- else if not (contains "." .Values.hostName) -}}
{{- $wrong = append $wrong (printf "hostName is %q: it must be a full name, such as mail.example.org." .Values.hostName) -}}
{{- end -}}
{{- if and $count (include "sterna.usesRaft" .) (gt (int (include "sterna.voters" .)) $count) -}}
{{- $wrong = append $wrong (printf "nodes.voters is %s, but there are only %d nodes: increase nodes.count, or remove nodes.voters." (include "sterna.voters" .) $count) -}}
{{- end -}}
{{- if and (gt $count 1) (eq (include "sterna.engine" .) "local") -}}
{{- $wrong = append $wrong (printf "nodes.count is %d, and several nodes need a bucket: set bodies.bucket, or nodes.count to 1." $count) -}}
{{- end -}}
{{- if not (regexMatch "^[0-9]+(\\.[0-9]+)?([kMGTP]|[KMGTP]i)?$" .Values.nodes.volume.size) -}}
{{- $wrong = append $wrong (printf "nodes.volume.size is %q: write a number and a unit, such as 20Gi." .Values.nodes.volume.size) -}}
{{- end -}}
{{- if and .Values.tls.existingSecret .Values.tls.certManager.issuer -}}
{{- $wrong = append $wrong "tls.existingSecret and tls.certManager.issuer are both set: remove one of them." -}}
{{- end -}}
{{- if and .Values.tls.certManager.extraNames (not .Values.tls.certManager.issuer) -}}
{{- $wrong = append $wrong "tls.certManager.extraNames needs tls.certManager.issuer." -}}
{{- end -}}
{{- if and .Values.tls.acme.enabled (include "sterna.tlsSecret" .) -}}
{{- $wrong = append $wrong "tls.acme.enabled is true, and another setting of tls names a certificate: remove one of them." -}}
{{- end -}}
{{- if and .Values.tls.acme.enabled (ne (int .Values.mail.ports.https) 443) (not (dig "acme" "challenge" "" .Values.config)) -}}
{{- $wrong = append $wrong "tls.acme.enabled needs mail.ports.https: 443, where the certificate authority validates the names." -}}
{{- end -}}
{{- $frontends := .Values.frontends -}}
{{- if or $frontends.count $frontends.autoscaling.enabled -}}
{{- if not (include "sterna.isCluster" .) -}}
{{- $wrong = append $wrong "frontends need bodies.bucket: they store nothing themselves." -}}
{{- end -}}
{{- if include "sterna.isBackupRegion" . -}}
{{- $wrong = append $wrong "frontends cannot hold mail for another region: remove frontends or region.primary." -}}
{{- end -}}
{{- end -}}
{{- if gt (int $frontends.autoscaling.min) (int $frontends.autoscaling.max) -}}
{{- $wrong = append $wrong (printf "frontends.autoscaling.min is %v, which is more than max, %v." $frontends.autoscaling.min $frontends.autoscaling.max) -}}
{{- end -}}
{{- if and (.Values.jmap).public (not .Values.mail.ports.https) -}}
{{- $wrong = append $wrong "jmap.public needs mail.ports.https, on which JMAP is served." -}}
{{- end -}}
{{- if and (.Values.dav).public (not .Values.mail.ports.https) -}}
{{- $wrong = append $wrong "dav.public needs mail.ports.https, on which calendars and contacts are served." -}}
{{- end -}}
{{- if and (.Values.webmail).public (not .Values.mail.ports.https) -}}
{{- $wrong = append $wrong "webmail.public needs mail.ports.https, on which the webmail is served." -}}
{{- end -}}
{{- range (.Values.jmap).origins -}}
{{- if not (regexMatch "^[a-z][a-z0-9+.-]*://[^/*]+$" .) -}}
{{- $wrong = append $wrong (printf "jmap.origins has %q: write an origin without a path, such as https://webmail.example.org." .) -}}
{{- end -}}
{{- end -}}
{{- if and (.Values.ingress).host (not .Values.mail.ports.https) -}}
{{- $wrong = append $wrong "ingress.host needs mail.ports.https, to which the Ingress forwards." -}}
{{- end -}}
{{- $gateway := (.Values.ingress).gateway | default dict -}}
{{- if $gateway.name -}}
{{- if not .Values.ingress.host -}}
{{- $wrong = append $wrong "ingress.gateway needs ingress.host, the name that the HTTPRoute serves." -}}
{{- end -}}
{{- if not (or (include "sterna.tlsSecret" .) .Values.tls.acme.enabled) -}}
{{- $wrong = append $wrong "ingress.gateway needs a certificate that the Gateway can verify: set tls.existingSecret, tls.certManager.issuer or tls.acme.enabled." -}}
{{- end -}}
{{- range list "className" "tlsSecret" -}}
{{- if get $.Values.ingress . -}}
{{- $wrong = append $wrong (printf "ingress.%s has no effect with ingress.gateway: the Gateway has the class and the certificate." .) -}}
{{- end -}}
{{- end -}}
{{- else if or $gateway.namespace $gateway.sectionName $gateway.caConfigMap -}}
{{- $wrong = append $wrong "ingress.gateway.name is missing: name the Gateway." -}}
{{- end -}}
{{- $wrong | toJson -}}
{{- end -}}

{{- define "sterna.imageChecks" -}}
{{- $wrong := list -}}
{{- if not (regexMatch "^(sha256:[0-9a-f]{64})?$" .Values.image.digest) -}}
{{- $wrong = append $wrong (printf "image.digest is %q: write sha256: and 64 hexadecimal digits." .Values.image.digest) -}}
{{- end -}}
{{- if and .Release.IsInstall (hasPrefix "sterna:" (include "sterna.image" .)) (not .Values.image.tag) (ne .Values.image.pullPolicy "Never") -}}
{{- $wrong = append $wrong "image.registry is required, since no image is published: build one and push it there (docs/start/kubernetes.md). If the machines have the image already, set image.pullPolicy to Never." -}}
{{- end -}}
{{- $wrong | toJson -}}
{{- end -}}

{{- define "sterna.jobChecks" -}}
{{- $wrong := list -}}
{{- if and (include "sterna.jobs" . | fromYaml) (not (.Values.adminApi).existingSecret) -}}
{{- $wrong = append $wrong "directory and jobs need adminApi.existingSecret: a Secret with a random admin token under the key `token`." -}}
{{- end -}}
{{- range $name, $job := .Values.jobs -}}
{{- if ($job).notAfter -}}
{{- $left := include "sterna.secondsLeft" $job -}}
{{- if not $left -}}
{{- $wrong = append $wrong (printf "jobs.%s.notAfter is %q: write a time in UTC, such as 2027-01-31T14:00." $name $job.notAfter) -}}
{{- else if gt (int64 $left) 86400 -}}
{{- $wrong = append $wrong (printf "jobs.%s.notAfter is more than a day ahead: the Job could run again until then. Choose an earlier time." $name) -}}
{{- end -}}
{{- else if regexMatch "(^| )(region switch|region promote .*--accept-loss|key rotate)( |$)" (join " " ($job).args) -}}
{{- $wrong = append $wrong (printf "jobs.%s needs notAfter, a time within the next day, because its command must not run again later." $name) -}}
{{- end -}}
{{- end -}}
{{- $wrong | toJson -}}
{{- end -}}

{{- define "sterna.metadataChecks" -}}
{{- $wrong := list -}}
{{- $engine := include "sterna.engine" . -}}
{{- $moveTo := include "sterna.moveTo" . -}}
{{- $database := .Values.foundationdb | default dict -}}
{{- $isChosen := has "foundationdb" (values (.Values.metadata | default dict)) -}}
{{- if ne ((.Values.metadata).engine | default $engine) $engine -}}
{{- $wrong = append $wrong "metadata.engine and config.metadata.engine differ: remove config.metadata.engine." -}}
{{- end -}}
{{- if and (or $moveTo (ne $engine "local")) (not (or .Values.bodies.bucket (.Values.config.bodies).folder)) -}}
{{- $wrong = append $wrong (printf "The engine %s needs bodies.bucket." ($moveTo | default $engine)) -}}
{{- end -}}
{{- if and $isChosen (not (or $database.configMap (.Values.config.metadata).cluster_file)) -}}
{{- $wrong = append $wrong "foundationdb.configMap is missing: name the ConfigMap with the cluster file, such as example-config." -}}
{{- end -}}
{{- if and $isChosen (not (or $database.clientImages (.Values.config.metadata).client_library)) -}}
{{- $wrong = append $wrong "foundationdb.clientImages is missing: list an image of the database's version, such as foundationdb/foundationdb:7.3.79." -}}
{{- end -}}
{{- if and (or $database.configMap $database.clientImages $database.prefix) (not (include "sterna.usesFoundationdb" .)) -}}
{{- $wrong = append $wrong "The values below foundationdb have no effect: set metadata.engine or metadata.moveTo to foundationdb, or remove them." -}}
{{- end -}}
{{- if and (eq $engine $moveTo) (not (.Values.config.metadata).new_prefix) -}}
{{- $wrong = append $wrong (printf "metadata.moveTo is %s, which is the engine already: remove metadata.moveTo." $moveTo) -}}
{{- end -}}
{{- if and (eq $engine "local") (eq $moveTo "raft") -}}
{{- $wrong = append $wrong "metadata.moveTo moves only to or from foundationdb." -}}
{{- end -}}
{{- if and (eq $engine "foundationdb") .Values.recovery.acceptLossOn -}}
{{- $wrong = append $wrong "recovery.acceptLossOn is for Raft: with FoundationDB, no metadata is lost with a volume." -}}
{{- end -}}
{{- if not .Values.nodes.count -}}
{{- if or (ne $engine "foundationdb") (include "sterna.usesRaft" .) .Values.recovery.restoreBackup -}}
{{- $wrong = append $wrong "nodes.count is 0, which needs metadata.engine: foundationdb. A move to Raft and a restore need pods with volumes too." -}}
{{- end -}}
{{- if not (or .Values.frontends.count .Values.frontends.autoscaling.enabled) -}}
{{- $wrong = append $wrong "nodes.count is 0, so no pod would run: set frontends.count or frontends.autoscaling.enabled." -}}
{{- end -}}
{{- end -}}
{{- $wrong | toJson -}}
{{- end -}}

{{- define "sterna.bucketChecks" -}}
{{- $wrong := list -}}
{{- range $name := list "bodies" "standbyBodies" "backup" -}}
{{- $bucket := merge (deepCopy (get $.Values $name | default dict)) (dict "store" "s3" "endpoint" "" "credentials" dict) -}}
{{- if and $bucket.endpoint (not (regexMatch "^https?://." $bucket.endpoint)) -}}
{{- $wrong = append $wrong (printf "%s.endpoint is %q: write a URL, such as https://s3.example.org." $name $bucket.endpoint) -}}
{{- end -}}
{{- if and (hasPrefix "http://" $bucket.endpoint) (not $bucket.plainHttp) -}}
{{- $wrong = append $wrong (printf "%[1]s.endpoint is not encrypted: use https://, or set %[1]s.plainHttp to true." $name) -}}
{{- end -}}
{{- if and (not $bucket.bucket) (or $bucket.endpoint $bucket.credentials.existingSecret) -}}
{{- $wrong = append $wrong (printf "%[1]s.bucket is missing: name the bucket that %[1]s.endpoint and %[1]s.credentials belong to." $name) -}}
{{- end -}}
{{- if and $bucket.bucket (eq $bucket.store "azure") (not $bucket.account) -}}
{{- $wrong = append $wrong (printf "%[1]s.account is missing: Azure needs the name of the storage account." $name) -}}
{{- end -}}
{{- if and (or (ne $name "bodies") (eq $bucket.store "gcs")) $bucket.credentials.existingSecret (not $bucket.credentials.file) -}}
{{- $wrong = append $wrong (printf "%[1]s.credentials.file is missing: name the key of the Secret that contains the credentials file or the service account's JSON." $name) -}}
{{- end -}}
{{- if and $bucket.credentials.file (not $bucket.credentials.existingSecret) -}}
{{- $wrong = append $wrong (printf "%[1]s.credentials.file is a key of a Secret: set %[1]s.credentials.existingSecret too." $name) -}}
{{- end -}}
{{- end -}}
{{- $wrong | toJson -}}
{{- end -}}

{{/* The service that the settings of a bucket address: its host and port, or nothing for the cloud provider. */}}
{{- define "sterna.bucketService" -}}
{{- $host := regexReplaceAll "^https?://|/.*$" (.endpoint | default "" | lower) "" | trimSuffix ":443" -}}
{{- $providers := dict "s3" "amazonaws[.]com([.]cn)?" "gcs" "googleapis[.]com" "azure" "core[.](windows[.]net|usgovcloudapi[.]net|chinacloudapi[.]cn)" -}}
{{- if not (regexMatch (printf "[.]%s$" (get $providers .store)) $host) }}{{ $host }}{{ end -}}
{{- end -}}

{{/* A bucket gets the credentials of `bodies` only at the same service. Another kind of store does not read them. */}}
{{- define "sterna.credentialChecks" -}}
{{- $wrong := list -}}
{{- $config := include "sterna.config" . | fromYaml -}}
{{- $bodies := $config.bodies | default dict -}}
{{- $source := $bodies.credentials | default "environment" -}}
{{- range $name, $bucket := dict "backup" $config.backup "standbyBodies" ($config.standby).bodies -}}
{{- if and ($bucket).bucket $bodies.bucket (eq (toString $bucket.store) $bodies.store) (not ((index $.Values $name).credentials).shared) -}}
{{- $isSameFile := eq (toString $bucket.credentials_file) (toString $bodies.credentials_file) -}}
{{- $isShared := and (eq ($bucket.credentials | default "environment") $source) (or (ne $source "file") $isSameFile) -}}
{{- $service := include "sterna.bucketService" $bucket -}}
{{- $isElsewhere := ne $service (include "sterna.bucketService" $bodies) -}}
{{- if eq $source "instance" -}}
{{- /* The pod's identity is the cloud provider's own. */ -}}
{{- $isElsewhere = and $isElsewhere $service -}}
{{- else if eq $bodies.store "azure" -}}
{{- $isElsewhere = or $isElsewhere (ne (toString $bucket.account) (toString $bodies.account)) -}}
{{- end -}}
{{- if and $isShared $isElsewhere -}}
{{- $wrong = append $wrong (printf "%[1]s would send the credentials of bodies to another service or account (%[2]s): set %[1]s.endpoint, which is not taken from bodies, or %[1]s.credentials. If they are valid at both, set %[1]s.credentials.shared to true." $name ($service | default "the cloud provider")) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $wrong | toJson -}}
{{- end -}}

{{- define "sterna.mailChecks" -}}
{{- $wrong := list -}}
{{- $mail := .Values.mail -}}
{{- if and (eq $mail.clientAddress "Proxy") (not $mail.trustedBalancers) -}}
{{- $wrong = append $wrong "mail.clientAddress is Proxy: set mail.trustedBalancers to the balancers' networks, such as [10.0.0.0/16]." -}}
{{- end -}}
{{- if and (eq $mail.clientAddress "Local") $mail.trustedBalancers -}}
{{- $wrong = append $wrong "mail.trustedBalancers has no effect with mail.clientAddress Local: set mail.clientAddress to Proxy, or remove the networks." -}}
{{- end -}}
{{- range $mail.trustedBalancers -}}
{{- if not (regexMatch "^([0-9]{1,3}(\\.[0-9]{1,3}){3}|[0-9a-fA-F:]*:[0-9a-fA-F:]*)(/[0-9]{1,3})?$" .) -}}
{{- $wrong = append $wrong (printf "mail.trustedBalancers contains %q, which is not a network such as 10.0.0.0/16." .) -}}
{{- end -}}
{{- end -}}
{{- $seen := dict -}}
{{- range $name, $port := $mail.ports -}}
{{- if $port -}}
{{- with get $seen (toString $port) -}}
{{- $wrong = append $wrong (printf "mail.ports: %s and %s both have port %v." . $name $port) -}}
{{- end -}}
{{- $_ := set $seen (toString $port) $name -}}
{{- end -}}
{{- end -}}
{{- $relay := .Values.outbound.relay -}}
{{- if and (not $relay.host) (or $relay.login $relay.existingSecret) -}}
{{- $wrong = append $wrong "outbound.relay.host is missing: name the relay host that the login belongs to." -}}
{{- end -}}
{{- if ne (empty $relay.login) (empty $relay.existingSecret) -}}
{{- $wrong = append $wrong "outbound.relay needs login and existingSecret (the Secret with its password) together: set both, or neither." -}}
{{- end -}}
{{- $wrong | toJson -}}
{{- end -}}

{{- define "sterna.regionChecks" -}}
{{- $wrong := list -}}
{{- $region := .Values.region -}}
{{- if and $region.name (not $region.domain) -}}
{{- $wrong = append $wrong "region.domain is missing: the nodes of the other region need names for the pods." -}}
{{- end -}}
{{- if and (not $region.name) (or $region.domain $region.primary $region.primaryName $region.standby $region.service.type) -}}
{{- $wrong = append $wrong "region.name is missing: name this region, such as south." -}}
{{- end -}}
{{- if and $region.name (not (include "sterna.isCluster" .)) -}}
{{- $wrong = append $wrong "region.name needs bodies.bucket: both regions read message bodies there." -}}
{{- end -}}
{{- $isExternalStandby := and $region.standby (eq (include "sterna.engine" .) "foundationdb") -}}
{{- if and $isExternalStandby (not (include "sterna.isBackupRegion" .)) -}}
{{- $wrong = append $wrong "With FoundationDB, region.standby is for a backup region: set region.primaryName." -}}
{{- end -}}
{{- if and $region.primary (not $region.primaryName) (include "sterna.usesFoundationdb" .) -}}
{{- $wrong = append $wrong "region.primaryName is missing: with FoundationDB, a backup region needs the name of the primary region." -}}
{{- end -}}
{{- if and (include "sterna.isBackupRegion" .) (not $region.primary) (include "sterna.usesRaft" .) -}}
{{- $wrong = append $wrong "region.primary is missing: with Raft, a backup region needs the voters of the primary region." -}}
{{- end -}}
{{- if and $region.standby (include "sterna.moveTo" .) -}}
{{- $wrong = append $wrong "region.standby must be false during a move." -}}
{{- end -}}
{{- if and $isExternalStandby (gt (int .Values.nodes.count) 1) -}}
{{- $wrong = append $wrong (printf "With FoundationDB, region.standby needs nodes.count: 1, but it is %v." .Values.nodes.count) -}}
{{- end -}}
{{- if and (.Values.standbyBodies).bucket (not $region.name) -}}
{{- $wrong = append $wrong "standbyBodies is the bucket of a second region: set region.name, or remove it." -}}
{{- end -}}
{{- if and $region.healthCheckers (not $region.name) -}}
{{- $wrong = append $wrong "region.healthCheckers needs region.name." -}}
{{- end -}}
{{- $wrong | toJson -}}
{{- end -}}

{{- define "sterna.failoverChecks" -}}
{{- $wrong := list -}}
{{- if (.Values.failover).witness -}}
{{- if not (include "sterna.hasRaftRegion" .) -}}
{{- $wrong = append $wrong "failover.witness needs region.name and the engine raft, and must be empty during a move." -}}
{{- end -}}
{{- if not .Values.failover.existingSecret -}}
{{- $wrong = append $wrong "failover.witness needs failover.existingSecret: a Secret with the witness's secret under the key `secret`." -}}
{{- else if eq .Values.failover.existingSecret (include "sterna.joinSecret" .) -}}
{{- $wrong = append $wrong "failover.existingSecret is the join secret, which gives access to all mail: give the witness a secret of its own." -}}
{{- end -}}
{{- end -}}
{{- $wrong | toJson -}}
{{- end -}}

{{- define "sterna.witnessChecks" -}}
{{- $wrong := list -}}
{{- if not (.Values.failover).existingSecret -}}
{{- $wrong = append $wrong "witness.enabled needs failover.existingSecret: a Secret with the witness's secret under the key `secret`." -}}
{{- end -}}
{{- if or .Values.hostName (include "sterna.isCluster" .) (include "sterna.jobs" . | fromYaml) .Values.frontends.count .Values.frontends.autoscaling.enabled (.Values.ingress).host .Values.tls.certManager.issuer (include "sterna.installed" . | fromJson).spec -}}
{{- $wrong = append $wrong "witness.enabled runs only the witness: install it as a release of its own, without the values of a mail server." -}}
{{- end -}}
{{- $wrong | toJson -}}
{{- end -}}

{{/* Settings on which the manifests depend cannot be changed by `config`. */}}
{{- define "sterna.configChecks" -}}
{{- $wrong := list -}}
{{- $instead := dict "smtp.mx" "mail.ports" "smtp.submission" "mail.ports" "smtp.submissions" "mail.ports" "imap.imap" "mail.ports" "imap.imaps" "mail.ports" "pop3.pop3" "mail.ports" "pop3.pop3s" "mail.ports" "managesieve.listen" "mail.ports" "public.https" "mail.ports" "public.http" "mail.ports" "server.host_name" "hostName" "server.public_names" "publicNames" "outbound.public_addresses" "outbound.addresses" "proxy_protocol.networks" "mail.trustedBalancers" "proxy_protocol.ports" "mail.clientAddress" "cluster.voters" "nodes.voters" "cluster.secret_file" "join.existingSecret" "cluster.region" "region.name" "cluster.standby" "region.standby" "tls.certificate" "tls.existingSecret" "tls.key" "tls.existingSecret" "bodies.bucket" "bodies.bucket" -}}
{{- $fixed := list "server.data" "cluster.listen" "cluster.address" "cluster.frontend" "monitoring.listen" "http.tls_listen" -}}
{{- range $section, $settings := .Values.config -}}
{{- if kindIs "map" $settings -}}
{{- range $key, $_ := $settings -}}
{{- $name := printf "%s.%s" $section $key -}}
{{- if hasKey $instead $name -}}
{{- $wrong = append $wrong (printf "config.%s is set by the chart: use the value %s instead." $name (get $instead $name)) -}}
{{- else if has $name $fixed -}}
{{- $wrong = append $wrong (printf "config.%s is set by the chart and cannot be changed." $name) -}}
{{- end -}}
{{- end -}}
{{- else if not (kindIs "invalid" $settings) -}}
{{- $wrong = append $wrong (printf "config.%s must be a section of sterna.toml, with settings below it." $section) -}}
{{- end -}}
{{- end -}}
{{- $wrong | toJson -}}
{{- end -}}
