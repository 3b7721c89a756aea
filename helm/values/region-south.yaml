# The primary region of a two-region setup; region-north.yaml is the backup region. external-dns publishes the
# DNS names of the pods.
hostName: mail.south.example.org
bodies:
  bucket: example-mail-south
  region: eu-central-1
  credentials: {existingSecret: bucket}
region:
  name: south
  domain: south.example.org       # sterna-0.south.example.org, …
  service: {type: LoadBalancer}
join: {existingSecret: join}      # the same Secret in both regions
tls:
  certManager: {issuer: letsencrypt}
