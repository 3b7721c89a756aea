# Bulwark, a webmail on JMAP, in addition to the values of your installation. Copy this file, replace example.org, and
# pass it after your own values file:
#
#   kubectl create secret generic bulwark --from-literal session-secret=$(openssl rand -hex 32)
#   helm upgrade sterna helm/sterna --values mine.yaml --values bulwark.yaml
#
# Browsers and Bulwark's pod must reach hostName on port 443. docs/reference/rare-administration.md#other-webmails explains the rest.
jmap:
  public: true
  origins: [https://webmail.example.org]
config:
  login:
    # The network of the pods. Bulwark checks each login once from its own address.
    shared_sources: [10.0.0.0/8]
extraObjects:
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {name: bulwark}
    spec:
      tls:
        - {hosts: [webmail.example.org], secretName: webmail-certificate}
      rules:
        - host: webmail.example.org
          http:
            paths:
              - {path: /, pathType: Prefix, backend: {service: {name: bulwark, port: {name: http}}}}

  - apiVersion: v1
    kind: Service
    metadata: {name: bulwark}
    spec:
      selector: {app: bulwark}
      ports: [{name: http, port: 80, targetPort: http}]
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: bulwark}
    spec:
      replicas: 1
      selector: {matchLabels: {app: bulwark}}
      template:
        metadata: {labels: {app: bulwark}}
        spec:
          automountServiceAccountToken: false
          # Service links would set variables with the same prefix as the variables below.
          enableServiceLinks: false
          securityContext: {runAsNonRoot: true, runAsUser: 1001, runAsGroup: 1001}
          containers:
            - name: bulwark
              image: ghcr.io/bulwarkmail/webmail:1.6.0
              env:
                - {name: JMAP_SERVER_URL, value: "https://{{ .Values.hostName }}"}
                # Encrypts the cookie behind "Remember me".
                - {name: SESSION_SECRET, valueFrom: {secretKeyRef: {name: bulwark, key: session-secret}}}
                # Hides the settings that need another server's own API.
                - {name: STALWART_FEATURES, value: "false"}
                - {name: BULWARK_TELEMETRY, value: "off"}
                - {name: BULWARK_UPDATE_CHECK, value: "off"}
              ports: [{name: http, containerPort: 3000}]
              readinessProbe: {httpGet: {path: /api/health, port: http}}
              resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 1Gi}}
