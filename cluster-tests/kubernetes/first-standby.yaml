# region-north.yaml of the first chart: a standby with one pod. Installations with these values must keep working.
hostName: mail.north.example.org
nodes: {count: 1}
# The same bucket as in the primary region.
bodies:
  bucket: example-mail-south
  region: eu-central-1
  credentials: {existingSecret: bucket}
region:
  name: north
  domain: north.example.org
  primary: ["sterna-0.south.example.org:8426", "sterna-1.south.example.org:8426", "sterna-2.south.example.org:8426"]
  standby: true
  service: {type: LoadBalancer}
join: {existingSecret: join}
tls:
  certManager: {issuer: letsencrypt}
# A bucket of this region, for the copy of all message bodies.
config:
  standby:
    bodies: {store: s3, bucket: example-mail-north, region: eu-north-1, credentials: file, credentials_file: /run/sterna/own-bucket/keys}
extraVolumes: [{name: own-bucket, secret: {secretName: own-bucket, defaultMode: 0440}}]
extraVolumeMounts: [{name: own-bucket, mountPath: /run/sterna/own-bucket, readOnly: true}]
