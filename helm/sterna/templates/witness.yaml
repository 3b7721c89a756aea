{{- if (.Values.witness).enabled }}
{{- $witness := .Values.witness }}
{{- $selector := dict "app.kubernetes.io/name" (printf "%s-witness" (include "sterna.name" .)) "app.kubernetes.io/instance" .Release.Name }}
# One pod with a volume: two witnesses could each give a lease to another region.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "sterna.metadata" (list . "-witness" dict) | nindent 2 }}
spec:
  serviceName: {{ include "sterna.fullname" . }}-witness
  replicas: 1
  # Lets an upgrade replace a pod that is not ready.
  podManagementPolicy: Parallel
  revisionHistoryLimit: 3
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      labels: {{ merge dict $selector .Values.podLabels | toJson }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "sterna.serviceAccount" . }}
      {{- include "sterna.podSettings" . | nindent 6 }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      containers:
        - name: witness
          image: {{ include "sterna.image" . }}
          imagePullPolicy: {{ include "sterna.pullPolicy" . }}
          args: [witness, "--listen=[::]:8428", --data=/var/lib/sterna/witness, --secret-file=/run/sterna/witness/secret]
          ports:
            - {name: witness, containerPort: 8428}
          readinessProbe: {tcpSocket: {port: witness}, periodSeconds: 2}
          resources: {{ toJson $witness.resources }}
          securityContext: {{ include "sterna.securityContext" . }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/sterna}
            - {name: witness, mountPath: /run/sterna/witness, readOnly: true}
      volumes:
        - name: witness
          secret: {secretName: {{ .Values.failover.existingSecret | quote }}, defaultMode: 0440}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels: {{ toJson $selector }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $witness.volume.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $witness.volume.size }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "sterna.metadata" (list . "-witness" $witness.service.annotations) | nindent 2 }}
spec:
  type: {{ $witness.service.type }}
  {{- if ne $witness.service.type "ClusterIP" }}
  # Keeps the nodes' addresses, which the network policy checks.
  externalTrafficPolicy: Local
  {{- end }}
  {{- if and $witness.networks (eq $witness.service.type "LoadBalancer") }}
  loadBalancerSourceRanges: {{ toJson $witness.networks }}
  {{- end }}
  selector: {{ toJson $selector }}
  ports:
    - {name: witness, port: 8428, targetPort: witness}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "sterna.metadata" (list . "-witness" dict) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ toJson $selector }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {protocol: TCP, port: witness}
      {{- with $witness.networks }}
      from:
        {{- range . }}
        - ipBlock: {cidr: {{ . | quote }}}
        {{- end }}
      {{- end }}
{{- end }}
{{- end }}
