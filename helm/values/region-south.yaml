# The first primary region of two; region-north.yaml is the other one. docs/operate/kubernetes.md#two-regions creates the Secrets.
hostName: mail.south.example.org
# Both buckets are the same in both regions.
bodies:
  bucket: example-mail-south
  region: eu-central-1
  credentials: {existingSecret: bucket}
standbyBodies:
  bucket: example-mail-north
  region: eu-north-1
region:
  name: south
  domain: south.example.org       # external-dns publishes sterna-0.south.example.org, …
  standby: true                   # while north is the primary region
  service: {type: LoadBalancer}
join: {existingSecret: join}      # the same Secret in both regions
adminApi: {existingSecret: admin} # for the Jobs that switch and promote
tls:
  certManager: {issuer: letsencrypt}
