{{- if not (.Values.witness).enabled }}
{{- $proxied := eq .Values.mail.clientAddress "Proxy" }}
{{- $services := include "sterna.services" . | fromYaml }}
{{- $isClusterIP := has .Values.mail.type (list "ClusterIP" "HostPort") }}
# For mail programs and other mail servers.
apiVersion: v1
kind: Service
metadata:
  {{- include "sterna.metadata" (list . "" .Values.mail.annotations) | nindent 2 }}
spec:
  type: {{ ternary "ClusterIP" .Values.mail.type $isClusterIP }}
  ipFamilyPolicy: {{ .Values.mail.ipFamilyPolicy }}
  {{- if or (not $isClusterIP) .Values.mail.externalIPs }}
  externalTrafficPolicy: {{ ternary "Cluster" "Local" (eq .Values.mail.clientAddress "Hidden") }}
  {{- end }}
  {{- if and .Values.mail.loadBalancerClass (eq .Values.mail.type "LoadBalancer") }}
  loadBalancerClass: {{ .Values.mail.loadBalancerClass }}
  {{- end }}
  {{- if eq .Values.mail.type "LoadBalancer" }}
  {{- with .Values.mail.loadBalancerIP }}
  loadBalancerIP: {{ quote . }}
  {{- end }}
  {{- with .Values.mail.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- with .Values.mail.externalIPs }}
  externalIPs: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "sterna.selector" . | nindent 4 }}
  ports:
    {{- range $name, $service := $services }}
    {{- with get $.Values.mail.ports $name }}
    - name: {{ $name }}
      port: {{ . }}
      targetPort: {{ $name }}{{ if $proxied }}-px{{ end }}
      {{- with and (not $isClusterIP) (get $.Values.mail.nodePorts $name) }}
      nodePort: {{ . }}
      {{- end }}
    {{- end }}
    {{- end }}
---
# Gives the nodes the DNS names by which they find each other. A node needs its name before it is ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "sterna.metadata" (list . "-nodes" dict) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "sterna.selector" . | nindent 4 }}
  ports:
    {{- if include "sterna.isCluster" . }}
    - {name: cluster, port: 8426, targetPort: cluster}
    {{- end }}
    - {name: monitoring, port: 8427, targetPort: monitoring}
{{- if $proxied }}
---
# For programs in the Kubernetes cluster, which send no PROXY header.
apiVersion: v1
kind: Service
metadata:
  {{- include "sterna.metadata" (list . "-internal" dict) | nindent 2 }}
spec:
  selector:
    {{- include "sterna.selector" . | nindent 4 }}
  ports:
    {{- range $name, $service := $services }}
    {{- with get $.Values.mail.ports $name }}
    - {name: {{ $name }}, port: {{ . }}, targetPort: {{ $name }}}
    {{- end }}
    {{- end }}
{{- end }}
{{- if (.Values.adminApi).existingSecret }}
---
# The admin API, for the Jobs.
apiVersion: v1
kind: Service
metadata:
  {{- include "sterna.metadata" (list . "-admin" dict) | nindent 2 }}
spec:
  sessionAffinity: ClientIP
  selector:
    {{- include "sterna.selector" . | nindent 4 }}
  ports:
    - {name: admin, port: 8429, targetPort: admin}
{{- end }}
{{- with .Values.region.healthCheckers }}
---
# For a DNS service or global balancer that follows /health/primary.
apiVersion: v1
kind: Service
metadata:
  {{- include "sterna.metadata" (list $ "-health" dict) | nindent 2 }}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  loadBalancerSourceRanges: {{ toJson . }}
  selector:
    {{- include "sterna.selector" $ | nindent 4 }}
  ports:
    - {name: health, port: 8427, targetPort: monitoring}
{{- end }}
{{- if .Values.region.service.type }}
{{- range $index := until (int .Values.nodes.count) }}
{{- $pod := printf "%s-%d" (include "sterna.fullname" $) $index }}
{{- $name := dict "external-dns.alpha.kubernetes.io/hostname" (printf "%s.%s" $pod $.Values.region.domain) }}
---
# The pods of both regions reach this pod through this Service, even before it is ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "sterna.metadata" (list $ (printf "-region-%d" $index) (merge $name $.Values.region.service.annotations)) | nindent 2 }}
spec:
  type: {{ $.Values.region.service.type }}
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - {name: cluster, port: 8426, targetPort: cluster}
{{- end }}
{{- end }}
{{- end }}
