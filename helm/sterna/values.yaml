# All values with their defaults. Required: hostName, image.registry and, for more than one node, a bucket.
# helm/values has complete sets for several platforms, docs/start/kubernetes.md explains how to use them.

# Public name of the mail server: for greetings, the certificate and MX records. Its IP addresses need PTR
# records that resolve to this name.
hostName: ""
# Names in MX records. Mail programs use the first one. Default: hostName.
publicNames: []

# The image of Sterna. None is published: build it, and push it to a registry of your own.
image:
  # Default: global.imageRegistry, else the registry to which helm/release has pushed this chart. Without a registry, the
  # image `sterna` is never pulled: it must be on the machines.
  registry: ""
  repository: sterna
  # Default: the chart's appVersion.
  tag: ""
  # "sha256:…" takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# The pods. Each serves all protocols.
nodes:
  # With FoundationDB it may be 0, so that only frontends run.
  count: 3
  # Number of nodes that store the metadata and vote: 1, 3 or 5. Default: 3, or 1 with fewer than three nodes.
  # Reduce `voters` before you reduce `count`.
  voters: null
  # Allows several voters on one machine, for trials. Losing that machine can then stop the cluster.
  shareMachines: false
  volume:
    size: 20Gi
    # StorageClass. Default: the cluster's default class. Use one that syncs fast: each message waits for a sync.
    className: null
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 2Gi}

# Additional pods, without volumes, that only serve clients. They can be scaled with the load.
frontends:
  count: 0
  # Scales the frontends by their CPU use, and overrides `count`. Needs the metrics server.
  autoscaling: {enabled: false, min: 2, max: 10, cpuPercent: 70}
  resources:
    requests: {cpu: 250m, memory: 256Mi}
    limits: {memory: 2Gi}

# Where accounts, mailboxes and the queue are stored.
metadata:
  # local, raft or foundationdb. Default: raft with a bucket, else local.
  engine: ""
  # foundationdb or raft: prepares the pods for `sterna move start` (docs/start/kubernetes.md#foundationdb).
  moveTo: ""

# The database, if metadata.engine or metadata.moveTo is foundationdb.
foundationdb:
  # ConfigMap with the cluster file. The FoundationDB operator publishes it as NAME-config.
  configMap: ""
  # Key of the cluster file in the ConfigMap. Default: cluster-file.
  key: ""
  # Images with `cp` and /usr/lib/libfdb_c.so, such as [foundationdb/foundationdb:7.3.79]. For an upgrade of the
  # database, list one image for each version.
  clientImages: []
  # Key prefix. Installations that share a database need different ones. Default: sterna.
  prefix: ""

# Storage for message bodies: a bucket that only this installation uses (docs/operate/bucket.md). A single node can run without
# a bucket.
bodies:
  # s3 (also MinIO, Garage, Ceph), gcs or azure.
  store: s3
  # Name of the bucket; on Azure, of the container.
  bucket: ""
  # Prefix of all object names.
  prefix: ""
  # S3: region for request signatures. Garage expects its configured region, MinIO us-east-1.
  region: ""
  # URL of the service. Default: the cloud provider's endpoint.
  endpoint: ""
  # Allows an http:// endpoint. Bodies are always encrypted; object names, sizes and times are visible.
  plainHttp: false
  # Azure: storage account.
  account: ""
  # Disk space in GiB that each pod uses to cache the bucket: on its volume or, on a frontend, in ephemeral storage.
  # 0 switches the cache off. Default: 1.
  diskCacheGiB: null
  # Secret whose key `ca.crt` holds the private CA of the endpoint.
  caSecret: ""
  credentials:
    # Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN.
    # Default: the identity that the cloud provider gives to the service account.
    existingSecret: ""
    # Key in existingSecret that holds a credentials file. The file has name=value lines or, on Google Cloud,
    # the JSON of a service account. It is reread every minute, so new credentials need no restart.
    file: ""

# With two regions: an empty bucket in the backup region, into which the standbys copy all message bodies. Give both
# regions the same `bodies` and the same `standbyBodies`. The two buckets change their roles with the regions.
standbyBodies:
  store: s3
  bucket: ""
  prefix: ""
  region: ""
  endpoint: ""
  plainHttp: false
  account: ""
  caSecret: ""
  # A Secret, and its key with a credentials file. Default: the credentials of `bodies`, if the service is the same.
  # `shared` allows them at another endpoint too.
  credentials: {existingSecret: "", file: "", shared: false}

# A bucket for backups (docs/operate/backup.md), with the same values as `bodies`. `config.backup` says how many are kept.
# Without one, backups of the metadata are kept beside the bodies.
backup:
  store: s3
  bucket: ""
  prefix: ""
  region: ""
  # URL of the service. It is not taken from `bodies`. Default: the cloud provider's endpoint.
  endpoint: ""
  plainHttp: false
  account: ""
  caSecret: ""
  # A Secret, and its key with a credentials file. Default: the credentials of `bodies`, if the service is the same.
  # `shared` allows them at another endpoint too.
  credentials: {existingSecret: "", file: "", shared: false}
  # Time between two backups. Default: 3600. With 0, only `sterna backup run` makes them.
  intervalSeconds: null

# Access to the admin API for the Jobs of `directory` and `jobs`.
adminApi:
  # Secret with the key `token`: at least 16 random characters. The pods then serve the API on port 8429, with TLS
  # whose key is derived from the token. The network policy admits only the Jobs.
  existingSecret: ""

# Domains, accounts, administrators, aliases and groups (docs/admin/directories.md#directory-files). A Job applies them after a change.
directory:
  # Such as {domains: {example.org: {}}}.
  content: {}
  # Secret whose key `directory.toml` has further entries, such as accounts with a password_hash.
  existingSecret: ""
  # With true, each run resets the listed entries to these values. That undoes changes made on the server, such as suspensions.
  force: false

# Commands of `sterna` to run as Jobs, such as {backup: {args: [backup, run]}}. Each may have `volumes` and `volumeMounts`.
# Remove an entry when it is done, because it runs again when the image or another setting of its pod changes.
# An entry with `notAfter`, a time within the next day such as "2027-01-31T14:00" (UTC), runs once and never after that time.
jobs: {}

jmap:
  # Serves JMAP on mail.ports.https, without the console and the admin API.
  public: false
  # Origins of webmail programs that use JMAP from the browser, such as [https://webmail.example.org]. Pages of other
  # origins are then refused.
  origins: []

dav:
  # Turns calendars and contacts on, and serves CalDAV and CardDAV on mail.ports.https. null is off,
  # but an upgrade that would turn them off is refused until you choose.
  public: null

webmail:
  # Serves the webmail at /mail/ on mail.ports.https. null works as in dav.public.
  public: null

# An Ingress or an HTTPRoute for the console and JMAP. It switches `public.console` on, which also serves them on
# mail.ports.https.
ingress:
  host: ""
  # With false, the Ingress and mail.ports.https serve JMAP without the console and the admin API.
  console: true
  className: ""
  # Secret with the certificate for the host.
  tlsSecret: ""
  # The controller must connect to the pods by HTTPS. The annotation for ingress-nginx is set already.
  annotations: {}
  # With a name, the chart makes an HTTPRoute and a BackendTLSPolicy instead of the Ingress. Needs Gateway API 1.4.
  gateway:
    name: ""
    # The Gateway's namespace, if it is another one.
    namespace: ""
    # Its HTTPS listener. Without this, the route attaches to all listeners, also those without TLS.
    sectionName: ""
    # ConfigMap with the CA of the pods' certificate in the key ca.crt. Default: the CAs that the Gateway trusts.
    caConfigMap: ""
    # 0s sets no limit, because push connections and uploads last long. "" suits a Gateway that supports no timeouts.
    requestTimeout: 0s

# Certificate for hostName and publicNames. Default: a self-signed certificate, about which mail programs warn.
tls:
  # Secret of type kubernetes.io/tls. A renewed certificate is used within minutes.
  existingSecret: ""
  certManager:
    # Name of an issuer of cert-manager, which must be able to solve DNS-01 challenges.
    issuer: ""
    kind: ClusterIssuer
    # Further names of the certificate, which are no MX hosts. Each domain needs autoconfig, autodiscover and mta-sts, such
    # as [autoconfig.example.org] or ["*.example.org"]. If the issuer cannot validate one name, nothing is renewed.
    extraNames: []
  acme:
    # The server itself gets the certificate from Let's Encrypt, and accepts Let's Encrypt's terms of service.
    # hostName and publicNames must be reachable on mail.ports.https, which must be 443. Further settings are
    # in `config.acme`.
    enabled: false
    # Email address at which the certificate authority may contact you.
    contact: ""

# How mail programs and other mail servers reach the nodes.
mail:
  # LoadBalancer, NodePort, ClusterIP, or HostPort: the standard ports of each machine that runs a pod.
  type: LoadBalancer
  # Public ports. null disables a service.
  ports:
    smtp: 25
    submission: 587
    submissions: 465
    imap: 143
    imaps: 993
    pop3: null
    pop3s: null
    # For mail programs that edit filter rules (ManageSieve), usually 4190.
    sieve: null
    # Serves the settings for mail programs that configure themselves (docs/start/installation.md). Port 80 only redirects to
    # port 443.
    https: 443
    http: null
  # Fixed node ports, with the same keys as `ports`, such as {smtp: 30025}. Default: chosen by Kubernetes.
  nodePorts: {}
  # How the server learns client IP addresses, which it uses to limit connections and failed logins:
  # - Local: from the connection (externalTrafficPolicy: Local).
  # - Proxy: from the PROXY protocol, which the balancer must send. Annotations of the balancer are in helm/values.
  # - Hidden: not at all. All clients seem to come from the cluster's own network, so the server limits neither
  #   connections nor failed logins by source. SPF, DMARC and block lists cannot recognize junk.
  clientAddress: Local
  # Proxy: networks of the balancers. Connections from there must begin with a PROXY header.
  # Hidden: networks from which all clients seem to come. Default: the private networks.
  trustedBalancers: []
  ipFamilyPolicy: PreferDualStack
  annotations: {}
  loadBalancerClass: null
  # Address to request for the balancer.
  loadBalancerIP: ""
  # Networks that the balancer admits, on all ports. Default: all.
  sourceRanges: []
  # Addresses of machines on which the Service is reachable too.
  externalIPs: []

# Outgoing mail.
outbound:
  # Relay host, for providers that close port 25.
  relay:
    host: ""
    port: 587
    login: ""
    # Secret with the key `password`.
    existingSecret: ""
    # DKIM signatures that it gets: all, one or none. Default: none for Amazon SES, otherwise all.
    dkimSignatures: ""
    # Whether it accepts the empty envelope sender of bounces. Default: false for Amazon SES, otherwise true.
    emptySender: null
    # Whether it accepts a From outside your domains. Default: false for Amazon SES, otherwise true.
    foreignAuthors: null
  # Public addresses from which the cluster connects to other mail servers, such as [192.0.2.7,
  # "2001:db8::/64"]. They are used in SPF records. Default: the addresses of the MX hosts.
  addresses: []

# Starts rspamd with Redis in a pod of its own. It scans incoming mail, and learns from what users move into and out of
# Junk (docs/reference/rare-operations.md#rspamd-and-clamav-in-the-chart).
rspamd:
  enabled: false
  # Defaults: rspamd/rspamd:3.12 and redis:7.2-alpine, from global.imageRegistry if that is set.
  image: ""
  redisImage: ""
  # Secret with the key `password`, of letters and digits, for rspamd's controller. Default: generated. With Argo CD or
  # Flux, create the Secret yourself.
  existingSecret: ""
  # Files of rspamd's folder local.d, such as {actions.conf: "add_header = 8;"}.
  config: {}
  # `size` (default: 2Gi) and `className`.
  volume: {}
  # For rspamd, and again for Redis. Default: 256Mi requested, at most 1Gi.
  resources: {}

# Starts ClamAV in a pod of its own. It scans incoming mail, which waits at its senders while that pod is not ready.
clamav:
  enabled: false
  # Default: clamav/clamav-debian:1.4_base, from global.imageRegistry if that is set.
  image: ""
  # Host or URL from which it gets signatures. Default: database.clamav.net.
  mirror: ""
  # `size` (default: 2Gi) and `className`.
  volume: {}
  # Default: 1536Mi requested, at most 4Gi: clamd holds the signatures twice while it loads new ones.
  resources: {}

# Secret with the key `secret`: the shared secret by which nodes create the cluster and join it. Default: generated.
# With Argo CD or Flux, create the Secret yourself. These tools would generate a new secret at each sync.
join:
  existingSecret: ""

# Two regions, each with an installation of this chart in a Kubernetes cluster of its own
# (docs/operate/kubernetes.md#two-regions).
region:
  # Name of this region, such as south. Leave it empty if there is only one region.
  name: ""
  # Domain below which each pod has a DNS name. All regions must reach the pod's port 8426 by that name. For an
  # installation called sterna, the names are sterna-0.DOMAIN, sterna-1.DOMAIN and so on.
  domain: ""
  # In a backup region: the DNS names and ports of the voters in the primary region, such as
  # [sterna-0.south.example.org:8426]. A pod with an empty volume joins there.
  primary: []
  # In a backup region on FoundationDB, which has no voters: the name of the primary region.
  primaryName: ""
  # Whether each pod keeps a copy of all metadata while this region is not the primary one, so that the region can take
  # over. Set it in both regions. With FoundationDB: only in a backup region with one pod.
  standby: false
  # Networks from which the nodes of both regions connect. Default: all. The nodes authenticate with certificates.
  networks: []
  # Networks of a DNS service or global balancer that checks /health/primary. A Service of type LoadBalancer opens port
  # 8427 to them, which has the metrics too.
  healthCheckers: []
  service:
    # LoadBalancer: creates a Service for each pod, for which external-dns publishes the DNS name. Empty: you make the
    # names resolve to the pods by other means, such as a network that joins both Kubernetes clusters.
    type: ""
    annotations: {}

# Lets the standby region take over by itself (docs/operate/failover.md). Set the same values in both regions. Needs Raft.
failover:
  # Host and port of the witness, such as witness.example.net:8428.
  witness: ""
  # Secret with the key `secret`, the same in both regions and at the witness. Not the join secret.
  existingSecret: ""
  # The standby does not take over if it may lack the mail of more than this time. Default: 60.
  maxLagSeconds: null

# A release that runs only the witness, at a third place, with the secret of failover.existingSecret. It stores no mail.
witness:
  enabled: false
  volume: {size: 1Gi, className: null}
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 256Mi}
  # Networks from which the nodes of both regions connect. Default: all.
  networks: []
  service:
    # LoadBalancer, NodePort or ClusterIP.
    type: LoadBalancer
    annotations: {}

# Any setting of sterna.toml, such as {imap: {connections: 100000}}. node/sterna.example.toml documents them.
# A setting here hides the one of `sterna config set`.
# A filter or an old server in front is {policy: {gateway: [{networks: [192.0.2.9]}]}} (docs/admin/gateways.md).
config: {}

monitoring:
  # ServiceMonitor and PrometheusRule of the Prometheus operator.
  serviceMonitor: false
  rules: false
  # ConfigMap that Grafana's sidecar loads.
  dashboard: false
  # Labels by which Prometheus and Grafana select these objects, such as {release: prometheus}.
  labels: {}
  # Added to the ServiceMonitor.
  relabelings: []
  metricRelabelings: []
  # URL of your copy of docs/operate/monitoring.md#alerts, for the annotation runbook_url of each alert.
  runbookUrl: ""

# With an account, `helm test` sends a message and reads it on each node. Without one, it checks readiness, voters, port 25
# and the bucket.
test:
  # BusyBox, for the test without an account. Default: busybox:1.37, from global.imageRegistry if that is set.
  image: ""
  # Secret with `address` and `password` of an account.
  existingSecret: ""

# Operations for which one pod runs alone (docs/operate/kubernetes.md#recovery). Remove the value afterwards, so that the
# other pods join.
recovery:
  # After the loss of most volumes: a pod with a surviving volume, such as sterna-0. It becomes the whole cluster. Data
  # that only the other pods had is lost.
  acceptLossOn: ""
  # After the loss of all volumes: a Secret with a copy of cluster.key. The first pod restores a backup.
  restoreBackup: ""
  # Restores the last backup made at or before this time, such as 2027-01-31T14:00 (UTC). Default: the latest.
  restoreAt: ""
  # Lets that restore leave out what it cannot read (docs/operate/backup.md#check).
  skipUnreadable: false
  # Starts the pods as soon as that restore has the metadata; they copy the bodies (docs/operate/backup.md#serve-during-a-restore).
  serveEarly: false
  # Makes the first pod of this standby the primary region, without the admin API. Data that it has not copied is lost.
  promote: false
  # Migrates a single pod without a bucket to `bodies` and Raft, so that pods can be added.
  migrateToBucket: false

# Allows an upgrade that the chart would refuse after comparing it with the installed release, or after `sterna check`.
skipUpgradeChecks: false

networkPolicy:
  enabled: true
podDisruptionBudget:
  enabled: true
# Leaves user and group ids to OpenShift.
openshift: false

serviceAccount:
  create: true
  # Default: the name of the installation if `create` is true, else "default".
  name: ""
  annotations: {}

nameOverride: ""
fullnameOverride: ""
namespaceOverride: ""
# For all objects.
labels: {}
annotations: {}
# For the pods.
podLabels: {}
podAnnotations: {}
nodeSelector: {}
affinity: {}
tolerations: []
# Default: spread over machines and, where possible, over zones. A constraint of your own for kubernetes.io/hostname
# replaces the one that keeps the voters apart.
topologySpreadConstraints: []
priorityClassName: ""
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
initContainers: []
sidecars: []
dnsPolicy: ""
dnsConfig: {}
hostAliases: []
# Fields that replace those of the chart's probes, such as {startup: {failureThreshold: 600}}.
probes: {startup: {}, liveness: {}, readiness: {}}
# Fields that replace those of the pods' security context.
podSecurityContext: {}
# Fields that replace those of the containers' security context.
securityContext: {}
# How long a new pod must be ready before an upgrade stops the next one. The balancer must use the pod by then.
# `config.server.closing_delay_seconds`, by default 10, is the balancer's time to drop a pod that stops.
minReadySeconds: 5
# Update strategy of the StatefulSet, such as {type: OnDelete}.
updateStrategy: {}
# Further manifests. Templates in them are evaluated.
extraObjects: []
