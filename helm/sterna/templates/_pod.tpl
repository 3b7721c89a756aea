{{/*
The pod template for nodes and for frontends. The argument is the root context with the added key `isFrontend`.
*/}}
{{- define "sterna.pod" -}}
{{- $config := include "sterna.config" . | fromYaml }}
{{- $clientImages := (.Values.foundationdb).clientImages }}
{{- $resources := ternary .Values.frontends.resources .Values.nodes.resources .isFrontend }}
{{- $selector := ternary "sterna.frontendSelector" "sterna.selector" .isFrontend }}
{{- $unprivileged := include "sterna.securityContext" . -}}
metadata:
  labels:
    {{- merge (include $selector . | fromYaml) .Values.podLabels | toYaml | nindent 4 }}
  {{- with .Values.podAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  serviceAccountName: {{ include "sterna.serviceAccount" . }}
  {{- include "sterna.podSettings" . | nindent 2 }}
  terminationGracePeriodSeconds: {{ add $config.server.closing_delay_seconds (dig "shutdown_grace_seconds" 30 $config.server) 20 }}
  {{- $recovery := and (not .isFrontend) (include "sterna.recovery" .) }}
  {{- if or $recovery $clientImages .Values.initContainers }}
  initContainers:
    {{- range $index, $image := $clientImages }}
    - name: fdb-client-{{ $index }}
      image: {{ $image | quote }}
      command: [cp, -f, /usr/lib/libfdb_c.so, /client/libfdb_c_{{ $index }}.so]
      resources: {{ toJson $resources }}
      securityContext: {{ $unprivileged }}
      volumeMounts:
        - {name: {{ ternary "fdb-client" "fdb-other-clients" (eq $index 0) }}, mountPath: /client}
    {{- end }}
    {{- with .Values.initContainers }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- with $recovery }}
    # Makes this node the whole cluster. No other node runs while `recovery` is set.
    - name: recover
      image: {{ include "sterna.image" $ }}
      imagePullPolicy: {{ include "sterna.pullPolicy" $ }}
      args: {{ . }}
      resources: {{ toJson $resources }}
      env:
        {{- include "sterna.clusterEnv" $ | nindent 8 }}
        {{- with $.Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- include "sterna.credentialsEnv" $ | nindent 6 }}
      securityContext: {{ $unprivileged }}
      volumeMounts:
        {{- include "sterna.volumeMounts" $ | nindent 8 }}
        {{- if $.Values.recovery.restoreBackup }}
        - {name: recovery, mountPath: /run/sterna/recovery, readOnly: true}
        {{- end }}
    {{- end }}
  {{- end }}
  containers:
    - name: sterna
      image: {{ include "sterna.image" . }}
      imagePullPolicy: {{ include "sterna.pullPolicy" . }}
      args: [serve]
      env:
        {{- include "sterna.clusterEnv" . | nindent 8 }}
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- include "sterna.credentialsEnv" . | nindent 6 }}
      ports:
        {{- $proxied := eq .Values.mail.clientAddress "Proxy" }}
        {{- range $name, $service := include "sterna.services" . | fromYaml }}
        {{- $public := get $.Values.mail.ports $name }}
        {{- if $public }}
        - name: {{ $name }}
          containerPort: {{ $service.port }}
          {{- if and (eq $.Values.mail.type "HostPort") (not $proxied) }}
          hostPort: {{ $public }}
          {{- end }}
        {{- if $proxied }}
        - name: {{ $name }}-px
          containerPort: {{ $service.proxy }}
          {{- if eq $.Values.mail.type "HostPort" }}
          hostPort: {{ $public }}
          {{- end }}
        {{- end }}
        {{- end }}
        {{- end }}
        {{- if include "sterna.isCluster" . }}
        - name: cluster
          containerPort: 8426
        {{- end }}
        {{- if (.Values.adminApi).existingSecret }}
        - name: admin
          containerPort: 8429
        {{- end }}
        - name: monitoring
          containerPort: 8427
      {{- range $name, $probe := include "sterna.probes" . | fromYaml }}
      {{ $name }}Probe: {{ mergeOverwrite $probe (dig $name dict ($.Values.probes | default dict)) | toJson }}
      {{- end }}
      resources:
        {{- toYaml $resources | nindent 8 }}
      securityContext: {{ $unprivileged }}
      volumeMounts:
        {{- include "sterna.volumeMounts" . | nindent 8 }}
    {{- with .Values.sidecars }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  volumes:
    {{- if .isFrontend }}
    - name: data
      emptyDir: {}
    {{- end }}
    - name: config
      {{- if and .isFrontend (include "sterna.frontendToml" .) }}
      configMap: {name: {{ include "sterna.configMap" . }}, items: [{key: frontend.toml, path: sterna.toml}]}
      {{- else }}
      configMap: {name: {{ include "sterna.configMap" . }}}
      {{- end }}
    {{- with (.Values.foundationdb).configMap }}
    # Not a writable copy, which would go stale. The client follows new coordinators in memory, and reads the file
    # again if it reaches none.
    - name: fdb-cluster
      configMap:
        name: {{ . }}
        items: [{key: {{ $.Values.foundationdb.key | default "cluster-file" }}, path: fdb.cluster}]
    {{- end }}
    {{- if $clientImages }}
    - {name: fdb-client, emptyDir: {}}
    - {name: fdb-other-clients, emptyDir: {}}
    {{- end }}
    {{- range $name, $secret := include "sterna.secrets" . | fromYaml }}
    {{- if $secret }}
    - name: {{ $name }}
      secret: {secretName: {{ $secret }}, defaultMode: 0440}
    {{- end }}
    {{- end }}
    {{- with .Values.recovery.restoreBackup }}
    - name: recovery
      secret: {secretName: {{ . }}, defaultMode: 0440}
    {{- end }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.affinity }}
  affinity:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  topologySpreadConstraints:
    {{- include "sterna.spread" . | trim | nindent 4 }}
{{- end -}}

{{/* What the pods of servers, the witness, Jobs and tests have in common. */}}
{{- define "sterna.podSettings" -}}
automountServiceAccountToken: false
# Service links would set variables such as STERNA_PORT, which look like settings of the server but are not.
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . }}
  {{- end }}
{{- end }}
{{- range $key := list "priorityClassName" "nodeSelector" "tolerations" "dnsPolicy" "dnsConfig" "hostAliases" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- /* With the default fsGroupChangePolicy, each start would make the keys in the data folder readable by the group. */}}
{{- $context := fromYaml "{runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}, fsGroupChangePolicy: OnRootMismatch}" }}
{{- if not .Values.openshift }}
{{- $context = merge $context (dict "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001) }}
{{- end }}
securityContext: {{ mergeOverwrite $context (.Values.podSecurityContext | default dict) | toJson }}
{{- end -}}

{{- define "sterna.securityContext" -}}
{{- $context := fromYaml "{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}" -}}
{{- mergeOverwrite $context (.Values.securityContext | default dict) | toJson -}}
{{- end -}}

{{/* "live" means that the process runs. A node that waits for the others is live, but not ready. */}}
{{- define "sterna.probes" -}}
startup: {httpGet: {path: /health/live, port: monitoring}, periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 300}
liveness: {httpGet: {path: /health/live, port: monitoring}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
readiness: {httpGet: {path: /health/ready, port: monitoring}, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 2}
{{- end -}}

{{/* Folders below /run/sterna, each with the Secret that is mounted there, if any. */}}
{{- define "sterna.secrets" -}}
join: {{ and (include "sterna.isCluster" .) (include "sterna.joinSecret" .) | quote }}
tls: {{ include "sterna.tlsSecret" . | quote }}
bucket: {{ and .Values.bodies.credentials.file .Values.bodies.credentials.existingSecret | quote }}
bodies-authority: {{ .Values.bodies.caSecret | quote }}
backup-credentials: {{ ((.Values.backup).credentials).existingSecret | quote }}
backup-authority: {{ (.Values.backup).caSecret | quote }}
standby-bodies-credentials: {{ ((.Values.standbyBodies).credentials).existingSecret | quote }}
standby-bodies-authority: {{ (.Values.standbyBodies).caSecret | quote }}
witness: {{ and (.Values.failover).witness .Values.failover.existingSecret | quote }}
relay: {{ .Values.outbound.relay.existingSecret | quote }}
rspamd: {{ include "sterna.rspamdSecret" . | quote }}
admin-api: {{ (.Values.adminApi).existingSecret | quote }}
{{- end -}}

{{/* The address at which other nodes reach a pod. A frontend has no DNS name, so it uses its IP address. */}}
{{- define "sterna.clusterEnv" -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
{{- if .isFrontend }}
- name: POD_IP
  valueFrom: {fieldRef: {fieldPath: status.podIP}}
- name: STERNA_CLUSTER_ADDRESS
  value: "[$(POD_IP)]:8426"
- name: STERNA_CLUSTER_FRONTEND
  value: "true"
{{- else if include "sterna.isCluster" . }}
- name: STERNA_CLUSTER_ADDRESS
  value: $(POD_NAME).{{ include "sterna.nodeDomain" . }}:8426
{{- end }}
{{- end -}}

{{- define "sterna.credentialsEnv" -}}
{{- $credentials := .Values.bodies.credentials -}}
{{- if and $credentials.existingSecret (not $credentials.file) -}}
envFrom:
  - secretRef: {name: {{ $credentials.existingSecret }}}
{{- end -}}
{{- end -}}

{{/* Secrets are mounted as folders, because files that are mounted by subPath are never updated. */}}
{{- define "sterna.volumeMounts" -}}
- {name: data, mountPath: /var/lib/sterna}
- {name: config, mountPath: /etc/sterna, readOnly: true}
{{- if (.Values.foundationdb).configMap }}
- {name: fdb-cluster, mountPath: /run/sterna/fdb-cluster, readOnly: true}
{{- end }}
{{- if (.Values.foundationdb).clientImages }}
- {name: fdb-client, mountPath: /run/sterna/fdb-client, readOnly: true}
- {name: fdb-other-clients, mountPath: /run/sterna/fdb-other-clients, readOnly: true}
{{- end }}
{{- range $name, $secret := include "sterna.secrets" . | fromYaml }}
{{- if $secret }}
- {name: {{ $name }}, mountPath: /run/sterna/{{ $name }}, readOnly: true}
{{- end }}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}
