{{/*
The pod template for nodes and for frontends. The argument is the root context with the added key `isFrontend`.
*/}}
{{- define "sterna.pod" -}}
{{- $config := include "sterna.config" . | fromYaml }}
{{- $clientImages := (.Values.foundationdb).clientImages }}
{{- $resources := ternary .Values.frontends.resources .Values.nodes.resources .isFrontend }}
{{- $credentials := .Values.bodies.credentials }}
{{- $selector := ternary "sterna.frontendSelector" "sterna.selector" .isFrontend }}
{{- $podSelector := ternary "sterna.frontendPods" "sterna.nodePods" .isFrontend }}
{{- $unprivileged := "{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}" -}}
metadata:
  labels:
    {{- merge (include $selector . | fromYaml) .Values.podLabels | toYaml | nindent 4 }}
  {{- with .Values.podAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  serviceAccountName: {{ include "sterna.serviceAccount" . }}
  automountServiceAccountToken: false
  # Service links would set variables such as STERNA_PORT, which look like settings of the server but are not.
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ add $config.server.closing_delay_seconds $config.server.shutdown_grace_seconds 20 }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ . }}
    {{- end }}
  {{- end }}
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ . }}
  {{- end }}
  securityContext:
    runAsNonRoot: true
    seccompProfile: {type: RuntimeDefault}
    {{- if not .Values.openshift }}
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    {{- end }}
    # With the default policy, each start would make the keys in the data folder readable by the group.
    fsGroupChangePolicy: OnRootMismatch
  {{- $recovery := list }}
  {{- if .isFrontend }}
  {{- else if .Values.recovery.acceptLossOn }}
  {{- $recovery = list "cluster" "recover" "--accept-loss" }}
  {{- else if .Values.recovery.restoreBackup }}
  {{- $recovery = list "backup" "restore" "--all" "--cluster-key" "/run/sterna/recovery/cluster.key" }}
  {{- end }}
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
      imagePullPolicy: {{ $.Values.image.pullPolicy }}
      args: {{ toJson . }}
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
      imagePullPolicy: {{ .Values.image.pullPolicy }}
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
        - name: monitoring
          containerPort: 8427
      # "live" means that the process runs. A node that waits for the others is live, but not ready.
      livenessProbe:
        httpGet: {path: /health/live, port: monitoring}
        initialDelaySeconds: 5
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: {path: /health/ready, port: monitoring}
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 2
      resources:
        {{- toYaml $resources | nindent 8 }}
      securityContext: {{ $unprivileged }}
      volumeMounts:
        {{- include "sterna.volumeMounts" . | nindent 8 }}
  volumes:
    {{- if .isFrontend }}
    - name: data
      emptyDir: {}
    {{- end }}
    - name: config
      configMap: {name: {{ include "sterna.configMap" . }}}
    {{- if include "sterna.isCluster" . }}
    - name: join
      secret: {secretName: {{ include "sterna.joinSecret" . }}, defaultMode: 0440}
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
    {{- with include "sterna.tlsSecret" . }}
    - name: tls
      secret: {secretName: {{ . }}, defaultMode: 0440}
    {{- end }}
    {{- if $credentials.file }}
    - name: bucket
      secret: {secretName: {{ $credentials.existingSecret }}, defaultMode: 0440}
    {{- end }}
    {{- with .Values.outbound.relay.existingSecret }}
    - name: relay
      secret: {secretName: {{ . }}, defaultMode: 0440}
    {{- end }}
    {{- with .Values.recovery.restoreBackup }}
    - name: recovery
      secret: {secretName: {{ . }}, defaultMode: 0440}
    {{- end }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.affinity }}
  affinity:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  topologySpreadConstraints:
    {{- if .Values.topologySpreadConstraints }}
    {{- toYaml .Values.topologySpreadConstraints | nindent 4 }}
    {{- else }}
    - topologyKey: kubernetes.io/hostname
      maxSkew: 1
      whenUnsatisfiable: {{ ternary "ScheduleAnyway" "DoNotSchedule" .isFrontend }}
      # The spread constraint ignores machines with taints, such as lost machines. Their pods can therefore
      # move to other machines.
      nodeTaintsPolicy: Honor
      labelSelector: {{ include $podSelector . | fromYaml | toJson }}
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector: {{ include $podSelector . | fromYaml | toJson }}
    {{- end }}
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
{{- if include "sterna.isCluster" . }}
- {name: join, mountPath: /run/sterna/join, readOnly: true}
{{- end }}
{{- if (.Values.foundationdb).configMap }}
- {name: fdb-cluster, mountPath: /run/sterna/fdb-cluster, readOnly: true}
{{- end }}
{{- if (.Values.foundationdb).clientImages }}
- {name: fdb-client, mountPath: /run/sterna/fdb-client, readOnly: true}
- {name: fdb-other-clients, mountPath: /run/sterna/fdb-other-clients, readOnly: true}
{{- end }}
{{- if include "sterna.tlsSecret" . }}
- {name: tls, mountPath: /run/sterna/tls, readOnly: true}
{{- end }}
{{- if .Values.bodies.credentials.file }}
- {name: bucket, mountPath: /run/sterna/bucket, readOnly: true}
{{- end }}
{{- if .Values.outbound.relay.existingSecret }}
- {name: relay, mountPath: /run/sterna/relay, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}
