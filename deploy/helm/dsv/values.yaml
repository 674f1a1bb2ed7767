# The chart takes cluster.name, audience, quorum, nodes, keepers and zones from cluster.yaml, which `dsvctl init` writes:
#
#   helm upgrade --install prod dsv-VERSION.tgz -n dsv -f prod/cluster.yaml -f my-values.yaml

# "" is the image of the chart's release. The chart in the source tree has none, and needs one that `make image` has built.
# With an image whose tag is not the chart's version, the keepers run `dsvnode keeper`, since it may lack dsvkeeper.
image: ""
imagePullSecrets: []

node:
  # Of each node's volume. Kubernetes lets neither change later: to grow a volume, edit its claim.
  storage: 20Gi
  storageClass: "" # "" is the default class
  resources:
    requests: {cpu: 500m, memory: 1Gi}
  # Further variables, as in a pod's env: DSV_TRACES_ENDPOINT, for example.
  env: []
  # Of each node's service account: eks.amazonaws.com/role-arn for AWS_MSK_IAM, for example.
  serviceAccountAnnotations: {}

# The nodes whose rows are on a database server, by their ids. Each one's dsv.yaml names its server.
stores: {}
#  n1:
#    driver: postgres   # or etcd or mysql
#    secret: prod-n1-db # optional: a Secret with the password and the certificates, mounted at /etc/dsv-store
#    volume: false      # an emptyDir in place of the volume. The audit log then lasts only while pods are replaced one at a time

keeper:
  # The node whose machine each keeper shares, like {k1: n1, k2: n2, k3: n3}. Any other keeper needs a machine with its own label.
  beside: {}
  metrics:
    # Who may scrape the keepers, as in a NetworkPolicy's from. Empty is off.
    from: []
    port: 8411
  resources:
    requests: {cpu: 10m, memory: 64Mi}

# A pod that writes the audit log to its standard output: see docs/operate/audit.md.
auditExport:
  # The name of a Secret with the files token and ca.crt. Empty is off.
  secret: ""
  format: json # or ocsf
  storageClass: "" # of the volume for its cursor
  resources:
    requests: {cpu: 10m, memory: 64Mi}

# A CronJob for each node that is backed up: see docs/operate/backups.md.
backup:
  # The name of a Secret with the files token and cluster.yaml.
  secret: dsv-backup
  # Empty has the jobs ask every five minutes whether a backup is due or damaged. With a schedule in UTC, each run takes one.
  schedule: ""
  # Each node with a bucket of its own, like n1: {out: "s3://site-a/dsv", envSecret: site-a}. Of five, four are the fewest.
  # That Secret has the AWS_ variables.
  # caSecret names a Secret with the file ca.crt, for an S3 service with a private CA.
  # serviceAccountName gives a job the role of that account. Empty is off.
  nodes: {}
  resources:
    requests: {cpu: 100m, memory: 128Mi}

# A CronJob that rotates passwords: see docs/guide/rotation.md.
rotation:
  # The name of a Secret with the files rotate.yaml, token and ca.crt, and those that rotate.yaml names. Empty is off.
  secret: ""
  # For protected secrets: the fingerprint that dsvctl protect prints. The token must then be end-to-end.
  fingerprint: ""
  # Required with a fingerprint: the file of that Secret with a second, ordinary token that has the audit right.
  gatewayTokenFile: ""
  schedule: "*/5 * * * *"
  image: "" # with dsvctl and a shell, for the target command; "" is the image above
  resources:
    requests: {cpu: 50m, memory: 64Mi}

# Of all pods.
priorityClassName: ""
tolerations: []

# Each pod runs only on the machine that has its label. With true, all run anywhere: one machine may then get every secret.
insecureOneMachine: false

# Certificates from SPIRE, in place of those of `dsvctl init`.
spiffe:
  # The volume with the socket of its agent, like {csi: {driver: csi.spiffe.io, readOnly: true}}. Empty is off.
  volume: {}
  socket: spire-agent.sock
