# The witness for automatic failover between two regions, in a Kubernetes cluster at a third place.
# docs/operate/kubernetes.md#automatic-failover creates the Secret.
witness:
  enabled: true
  service:
    annotations: {external-dns.alpha.kubernetes.io/hostname: witness.example.net}
failover: {existingSecret: witness}
