# One node that keeps everything on its volume, without a bucket. If you may add nodes later, start with a bucket
# instead.
hostName: mail.example.org
nodes: {count: 1}
