# The backup region of two. It holds mail while the primary region (region-south.yaml) is unavailable, and can take over.
hostName: mail.north.example.org
# Both buckets are the same in both regions.
bodies:
  bucket: example-mail-south
  region: eu-central-1
  credentials: {existingSecret: bucket}
standbyBodies:
  bucket: example-mail-north
  region: eu-north-1
region:
  name: north
  domain: north.example.org
  primary: ["sterna-0.south.example.org:8426", "sterna-1.south.example.org:8426", "sterna-2.south.example.org:8426"]
  standby: true
  service: {type: LoadBalancer}
join: {existingSecret: join}
adminApi: {existingSecret: admin}
tls:
  certManager: {issuer: letsencrypt}
