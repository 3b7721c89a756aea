{{- define "sterna.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{/* Pods add "-0" and a hash of 10 characters to this name. The result must fit into 63 characters. */}}
{{- define "sterna.fullname" -}}
{{- $name := include "sterna.name" . -}}
{{- $own := ternary .Release.Name (printf "%s-%s" .Release.Name $name) (contains $name .Release.Name) -}}
{{- default $own .Values.fullnameOverride | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{- define "sterna.namespace" -}}
{{- .Values.namespaceOverride | default .Release.Namespace -}}
{{- end -}}

{{/* The only labels that selectors and volume claims use, because neither can be changed later. */}}
{{- define "sterna.selector" -}}
app.kubernetes.io/name: {{ include "sterna.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "sterna.frontendSelector" -}}
{{ include "sterna.selector" . }}
app.kubernetes.io/component: frontend
{{- end -}}

{{/* Label selectors of the frontends, and of all other nodes. */}}
{{- define "sterna.frontendPods" -}}
matchLabels:
  {{- include "sterna.frontendSelector" . | nindent 2 }}
{{- end -}}

{{- define "sterna.nodePods" -}}
matchLabels:
  {{- include "sterna.selector" . | nindent 2 }}
matchExpressions:
  - {key: app.kubernetes.io/component, operator: NotIn, values: [frontend]}
{{- end -}}

{{- define "sterna.labels" -}}
{{ include "sterna.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- with .Values.labels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* Metadata of an object: (list $ "suffix of the name" annotations). */}}
{{- define "sterna.metadata" -}}
{{- $root := index . 0 -}}
name: {{ include "sterna.fullname" $root }}{{ index . 1 }}
namespace: {{ include "sterna.namespace" $root }}
labels:
  {{- include "sterna.labels" $root | nindent 2 }}
{{- with merge (dict) (index . 2) $root.Values.annotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "sterna.image" -}}
{{- $image := .Values.image -}}
{{- $global := and (not (regexMatch "^[^/]*[.:][^/]*/" $image.repository)) (.Values.global).imageRegistry -}}
{{- /* helm/release adds this annotation. */ -}}
{{- $released := and (eq $image.repository "sterna") .Chart.Annotations.imageRegistry -}}
{{- with or $image.registry $global $released }}{{ . }}/{{ end }}{{ $image.repository }}
{{- if $image.digest }}@{{ $image.digest }}{{ else }}:{{ default .Chart.AppVersion $image.tag }}{{ end -}}
{{- end -}}

{{/* The bare name would be pulled from a public registry in which this project does not own it. */}}
{{- define "sterna.pullPolicy" -}}
{{- ternary "Never" .Values.image.pullPolicy (hasPrefix "sterna:" (include "sterna.image" .)) -}}
{{- end -}}

{{/* Labels of the Jobs' pods. Their name differs, so that no Service selects them. */}}
{{- define "sterna.jobSelector" -}}
app.kubernetes.io/name: {{ include "sterna.name" . }}-job
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{/* The Service for clients in the Kubernetes cluster, which send no PROXY header. */}}
{{- define "sterna.internalService" -}}
{{ include "sterna.fullname" . }}{{ if eq .Values.mail.clientAddress "Proxy" }}-internal{{ end }}
{{- end -}}

{{- define "sterna.serviceAccount" -}}
{{- $default := ternary (include "sterna.fullname" .) "default" .Values.serviceAccount.create -}}
{{- default $default .Values.serviceAccount.name -}}
{{- end -}}

{{- define "sterna.joinSecret" -}}
{{- default (printf "%s-join" (include "sterna.fullname" .)) .Values.join.existingSecret -}}
{{- end -}}

{{/* Secret with the certificate, or nothing. */}}
{{- define "sterna.tlsSecret" -}}
{{- $own := ternary (printf "%s-tls" (include "sterna.fullname" .)) "" (ne .Values.tls.certManager.issuer "") -}}
{{- default $own .Values.tls.existingSecret -}}
{{- end -}}

{{/* Names for MX records and the certificate, as JSON. */}}
{{- define "sterna.publicNames" -}}
{{- .Values.publicNames | default (list .Values.hostName) | toJson -}}
{{- end -}}

{{/*
The mail services: name, container port, port for connections with a PROXY header. Containers listen above 1024, so
that they need no privilege.
*/}}
{{- define "sterna.services" -}}
smtp: {section: smtp, key: mx, port: 2525, proxy: 12525}
submission: {section: smtp, key: submission, port: 2587, proxy: 12587}
submissions: {section: smtp, key: submissions, port: 2465, proxy: 12465}
imap: {section: imap, key: imap, port: 2143, proxy: 12143}
imaps: {section: imap, key: imaps, port: 2993, proxy: 12993}
pop3: {section: pop3, key: pop3, port: 2110, proxy: 12110}
pop3s: {section: pop3, key: pop3s, port: 2995, proxy: 12995}
sieve: {section: managesieve, key: listen, port: 4190, proxy: 14190}
https: {section: public, key: https, port: 2443, proxy: 12443}
http: {section: public, key: http, port: 2080, proxy: 12080}
{{- end -}}
