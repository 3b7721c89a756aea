{{- if .Values.tls.certManager.issuer }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "sterna.metadata" (list . "" dict) | nindent 2 }}
spec:
  secretName: {{ include "sterna.tlsSecret" . }}
  dnsNames: {{ concat (list .Values.hostName) (include "sterna.publicNames" . | fromJsonArray) (.Values.tls.certManager.extraNames | default list) | uniq | toJson }}
  issuerRef: {kind: {{ .Values.tls.certManager.kind }}, name: {{ .Values.tls.certManager.issuer }}}
  privateKey: {rotationPolicy: Always}
{{- end }}
