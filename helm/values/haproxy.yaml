# Three nodes behind HAProxy. HAProxy runs on separate machines and passes on client addresses with the PROXY
# protocol. For each port, haproxy.cfg needs a section like this, with the node port from mail.nodePorts:
#
#   listen smtp
#     mode tcp
#     bind :25
#     timeout client 10m
#     timeout server 10m
#     server machine1 10.0.0.11:30025 send-proxy-v2 check check-send-proxy
#     server machine2 10.0.0.12:30025 send-proxy-v2 check check-send-proxy
#     server machine3 10.0.0.13:30025 send-proxy-v2 check check-send-proxy
#
# For IMAP use `timeout client 35m` and `timeout server 35m`, because clients idle for up to 30 minutes.
hostName: mail.example.org
bodies:
  store: s3
  bucket: example-mail
  region: eu-central-1
  credentials: {existingSecret: bucket}
mail:
  type: NodePort
  nodePorts: {smtp: 30025, submission: 30587, submissions: 30465, imap: 30143, imaps: 30993}
  clientAddress: Proxy
  trustedBalancers: [10.0.0.5, 10.0.0.6]
tls:
  existingSecret: mail-certificate
