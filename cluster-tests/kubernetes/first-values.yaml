# The defaults of the first chart. `helm upgrade --reuse-values` uses them in place of today's, so later keys are absent.
hostName: ''
publicNames: []
image:
  registry: ''
  repository: sterna
  tag: ''
  digest: ''
  pullPolicy: IfNotPresent
  pullSecrets: []
nodes:
  count: 3
  voters: null
  volume: {size: 20Gi, className: null}
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 2Gi}
frontends:
  count: 0
  autoscaling: {enabled: false, min: 2, max: 10, cpuPercent: 70}
  resources:
    requests: {cpu: 250m, memory: 256Mi}
    limits: {memory: 2Gi}
bodies:
  store: s3
  bucket: ''
  prefix: ''
  region: ''
  endpoint: ''
  plainHttp: false
  account: ''
  diskCacheGiB: null
  credentials: {existingSecret: '', file: ''}
tls:
  existingSecret: ''
  certManager: {issuer: '', kind: ClusterIssuer}
  acme: {enabled: false, contact: ''}
mail:
  type: LoadBalancer
  ports: {smtp: 25, submission: 587, submissions: 465, imap: 143, imaps: 993, pop3: null, pop3s: null, sieve: null,
    https: 443, http: null}
  nodePorts: {}
  clientAddress: Local
  trustedBalancers: []
  ipFamilyPolicy: PreferDualStack
  annotations: {}
  loadBalancerClass: null
outbound:
  relay: {host: '', port: 587, login: '', existingSecret: ''}
  addresses: []
join: {existingSecret: ''}
region:
  name: ''
  domain: ''
  primary: []
  standby: false
  networks: []
  service:
    type: ''
    annotations: {}
config: {}
monitoring:
  serviceMonitor: false
  rules: false
  dashboard: false
  labels: {}
test: {existingSecret: ''}
recovery: {acceptLossOn: '', restoreBackup: ''}
networkPolicy: {enabled: true}
podDisruptionBudget: {enabled: true}
openshift: false
serviceAccount:
  create: true
  name: ''
  annotations: {}
nameOverride: ''
fullnameOverride: ''
labels: {}
annotations: {}
podLabels: {}
podAnnotations: {}
nodeSelector: {}
affinity: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ''
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
initContainers: []
extraObjects: []
