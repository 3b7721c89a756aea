{{- if .Values.tls.certManager.issuer }}
{{- $wanted := concat (list .Values.hostName) (include "sterna.publicNames" . | fromJsonArray) (.Values.tls.certManager.extraNames | default list) | uniq }}
{{- /* Let's Encrypt refuses a name beside a wildcard that covers it. */}}
{{- $names := list }}
{{- range $wanted }}
{{- $wildcard := regexReplaceAll "^[^.]+" (lower .) "*" }}
{{- if or (eq . $wildcard) (not (has $wildcard $wanted)) }}
{{- $names = append $names . }}
{{- end }}
{{- end }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "sterna.metadata" (list . "" dict) | nindent 2 }}
spec:
  secretName: {{ include "sterna.tlsSecret" . }}
  dnsNames: {{ toJson $names }}
  issuerRef: {kind: {{ .Values.tls.certManager.kind }}, name: {{ .Values.tls.certManager.issuer }}}
  # A new key would no longer match a TLSA record.
  privateKey: {rotationPolicy: Never}
{{- end }}
