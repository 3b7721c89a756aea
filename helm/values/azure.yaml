# Three nodes on Azure Kubernetes Service.
hostName: mail.example.org
nodes:
  volume: {className: managed-csi-premium}
bodies:
  store: azure
  account: examplemail
  bucket: mail
# Managed identity with the role "Storage Blob Data Contributor" on the container, by Workload Identity.
serviceAccount:
  annotations:
    azure.workload.identity/client-id: 00000000-0000-0000-0000-000000000000
podLabels:
  azure.workload.identity/use: "true"
mail:
  annotations:
    # Name of a static public address in the resource group of the machines:
    service.beta.kubernetes.io/azure-pip-name: mail
# Most Azure subscriptions cannot connect to port 25.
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
