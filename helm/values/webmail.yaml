# Webmail (Roundcube), calendars and contacts (Radicale), in addition to the values of your installation. Copy this file,
# replace example.org, and pass it after your own values file:
#
#   helm upgrade sterna helm/sterna --values mine.yaml --values webmail.yaml
#
# Both programs log in at the server's public name, so pods must reach hostName on ports 993, 465 and 4190.
# docs/reference/rare-administration.md#other-webmails explains the rest. For Sterna's own calendars and contacts, remove `calendar_host`, and the
# Ingress rule and the objects named `calendar`.
mail:
  ports: {sieve: 4190}
config:
  login:
    # The network of the pods. All webmail users connect from a single address in this network.
    shared_sources: [10.0.0.0/8]
  public:
    # Mail programs receive this name when they fetch their settings.
    calendar_host: calendar.example.org
extraObjects:
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {name: webmail}
    spec:
      tls:
        - {hosts: [webmail.example.org, calendar.example.org], secretName: webmail-certificate}
      rules:
        - host: webmail.example.org
          http:
            paths:
              - {path: /, pathType: Prefix, backend: {service: {name: webmail, port: {name: http}}}}
        - host: calendar.example.org
          http:
            paths:
              - {path: /, pathType: Prefix, backend: {service: {name: calendar, port: {name: http}}}}

  - apiVersion: v1
    kind: Service
    metadata: {name: webmail}
    spec:
      selector: {app: webmail}
      ports: [{name: http, port: 80, targetPort: http}]
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: webmail}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: 1Gi}}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: webmail}
    spec:
      # Only one replica can run, because Roundcube's database is a local file.
      replicas: 1
      strategy: {type: Recreate}
      selector: {matchLabels: {app: webmail}}
      template:
        metadata: {labels: {app: webmail}}
        spec:
          automountServiceAccountToken: false
          # Service links would set variables with the same prefix as the variables below.
          enableServiceLinks: false
          containers:
            - name: roundcube
              image: roundcube/roundcubemail:1.6.x-apache
              env:
                - {name: ROUNDCUBE_IMAP_HOST, value: "ssl://{{ .Values.hostName }}:993"}
                - {name: ROUNDCUBE_SMTP_HOST, value: "ssl://{{ .Values.hostName }}:465"}
                - {name: ROUNDCUBE_MANAGESIEVE_HOST, value: "tls://{{ .Values.hostName }}:4190"}
                - {name: ROUNDCUBE_PLUGINS, value: '["acl", "archive", "managesieve", "markasjunk", "zipdownload"]'}
                # The Ingress terminates HTTPS.
                - {name: ROUNDCUBE_USE_HTTPS, value: "true"}
                - {name: ROUNDCUBEMAIL_SKIN, value: elastic}
                - {name: ROUNDCUBEMAIL_UPLOAD_MAX_FILESIZE, value: 25M}
              ports: [{name: http, containerPort: 80}]
              readinessProbe: {httpGet: {path: /, port: http}}
              resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 1Gi}}
              volumeMounts: [{name: data, mountPath: /var/roundcube/db}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: webmail}}]

  - apiVersion: v1
    kind: Service
    metadata: {name: calendar}
    spec:
      selector: {app: calendar}
      ports: [{name: http, port: 80, targetPort: http}]
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: calendar}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: 1Gi}}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: calendar}
    spec:
      replicas: 1
      strategy: {type: Recreate}
      selector: {matchLabels: {app: calendar}}
      template:
        metadata: {labels: {app: calendar}}
        spec:
          automountServiceAccountToken: false
          securityContext: {runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}
          containers:
            - name: radicale
              image: ghcr.io/kozea/radicale:3.9
              args:
                - --server-hosts=0.0.0.0:5232
                - --auth-type=imap
                - --auth-imap-host={{ .Values.hostName }}:993
                - --auth-cache-logins=True
                - --auth-lc-username=True
                # The collections that are created for each user at the first login.
                - '--storage-predefined-collections={"calendar": {"tag": "VCALENDAR", "D:displayname": "Calendar"}, "contacts": {"tag": "VADDRESSBOOK", "D:displayname": "Contacts"}}'
              ports: [{name: http, containerPort: 5232}]
              readinessProbe: {tcpSocket: {port: http}}
              resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 512Mi}}
              volumeMounts: [{name: data, mountPath: /var/lib/radicale}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: calendar}}]
