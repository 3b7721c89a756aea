# Three nodes on Google Kubernetes Engine.
hostName: mail.example.org
nodes:
  volume: {className: premium-rwo}
bodies:
  store: gcs
  bucket: example-mail
# Service account with the role roles/storage.objectUser on the bucket, by Workload Identity.
serviceAccount:
  annotations:
    iam.gke.io/gcp-service-account: sterna@example.iam.gserviceaccount.com
mail:
  annotations:
    cloud.google.com/l4-rbs: enabled
    # Name of a reserved regional address:
    networking.gke.io/load-balancer-ip-addresses: mail
# Google Cloud never opens outgoing port 25.
outbound:
  relay:
    host: smtp.relay.example
    port: 587
    login: example
    existingSecret: relay   # kubectl create secret generic relay --from-literal=password=…
tls:
  certManager:
    issuer: letsencrypt
    # Add these names for each mail domain. The issuer must be able to validate all of them:
    # extraNames: [autoconfig.example.org, autodiscover.example.org, mta-sts.example.org]
