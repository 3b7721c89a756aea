{{- if and (include "sterna.isCluster" .) (not .Values.join.existingSecret) }}
{{- $name := include "sterna.joinSecret" . }}
{{- $present := dig "data" "secret" "" (lookup "v1" "Secret" (include "sterna.namespace" .) $name) }}
{{- $annotations := dict }}
{{- if include "sterna.usesFoundationdb" . }}
{{- $annotations = dict "helm.sh/resource-policy" "keep" }}
# This secret decrypts the cluster key in FoundationDB, so it must outlive the release.
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "sterna.metadata" (list . "-join" $annotations) | nindent 2 }}
data:
  secret: {{ $present | default (randAlphaNum 40 | b64enc) }}
{{- end }}
