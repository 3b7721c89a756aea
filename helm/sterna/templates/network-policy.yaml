{{- if and .Values.networkPolicy.enabled (not (.Values.witness).enabled) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "sterna.metadata" (list . "" dict) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "sterna.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # Mail, from everywhere.
    - ports:
        {{- range $name, $service := include "sterna.services" . | fromYaml }}
        {{- if get $.Values.mail.ports $name }}
        - {protocol: TCP, port: {{ $name }}}
        {{- if eq $.Values.mail.clientAddress "Proxy" }}
        - {protocol: TCP, port: {{ $name }}-px}
        {{- end }}
        {{- end }}
        {{- end }}
    {{- if include "sterna.isCluster" . }}
    # The cluster's own traffic, from its nodes.
    - from:
        - podSelector:
            matchLabels:
              {{- include "sterna.selector" . | nindent 14 }}
      ports:
        - {protocol: TCP, port: cluster}
    {{- if .Values.region.name }}
    # The cluster's own traffic, from the nodes of the other region.
    - ports:
        - {protocol: TCP, port: cluster}
      {{- with .Values.region.networks }}
      from:
        {{- range . }}
        - ipBlock: {cidr: {{ . | quote }}}
        {{- end }}
      {{- end }}
    {{- end }}
    {{- end }}
    {{- if (.Values.adminApi).existingSecret }}
    # The admin API, from the Jobs.
    - from:
        - podSelector:
            matchLabels:
              {{- include "sterna.jobSelector" . | nindent 14 }}
      ports:
        - {protocol: TCP, port: admin}
    {{- end }}
    # Health checks and metrics, from all pods of the Kubernetes cluster.
    - from:
        - namespaceSelector: {}
        {{- range .Values.region.healthCheckers }}
        - ipBlock: {cidr: {{ . | quote }}}
        {{- end }}
      ports:
        - {protocol: TCP, port: monitoring}
{{- end }}
