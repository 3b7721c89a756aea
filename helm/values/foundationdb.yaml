# Metadata in a FoundationDB cluster of the FoundationDB operator, here with the name "example". Read
# docs/operate/foundationdb.md first. These values start one node, because further nodes need the first node's cluster.key
# before their first start.
hostName: mail.example.org
nodes: {count: 1}
bodies:
  store: s3
  bucket: example-mail
  region: eu-central-1
config:
  metadata:
    engine: foundationdb
    cluster_file: /run/foundationdb/fdb.cluster
    client_library: /run/foundationdb/lib/libfdb_c.so
# Copies the client library and the cluster file. The client needs write access to the cluster file.
initContainers:
  - name: foundationdb
    image: foundationdb/foundationdb-kubernetes-sidecar:7.3.63-1
    args: [--init-mode, --copy-library, "7.3", --copy-file, fdb.cluster, --require-not-empty, fdb.cluster]
    securityContext:
      allowPrivilegeEscalation: false
      capabilities: {drop: [ALL]}
    volumeMounts:
      - {name: foundationdb-config, mountPath: /var/input-files}
      - {name: foundationdb, mountPath: /var/output-files}
extraVolumes:
  - name: foundationdb-config
    configMap:
      name: example-config
      items: [{key: cluster-file, path: fdb.cluster}]
  - name: foundationdb
    emptyDir: {}
extraVolumeMounts:
  - {name: foundationdb, mountPath: /run/foundationdb}
