# Pods without volumes, whose number follows the load. The metadata is in a cluster of the FoundationDB operator, here
# with the name "example", in the same namespace (docs/start/kubernetes.md#foundationdb).
hostName: mail.example.org
nodes: {count: 0}
frontends:
  autoscaling: {enabled: true, min: 3, max: 20}
metadata: {engine: foundationdb}
foundationdb:
  configMap: example-config
  clientImages: ["foundationdb/foundationdb:7.3.79"]
bodies:
  store: s3
  bucket: example-mail
  region: eu-central-1
