# The number of nodes: 1, 3 or 5. Change it with helm upgrade, not with kubectl scale.
replicas: 3

# For a cluster with several broker groups, each of which is one release in the same namespace: the name of the first
# release's StatefulSet. Set it in that release too. If its settings have a broker-name, give the further ones that as
# settings.home-group. Their own broker-name is the name of their StatefulSet by default.
home: ""

image:
  # Push the image of the release to your registry, and name it here.
  repository: raftmq
  # The default is the chart's version.
  tag: ""
  # sha256:... pins the image, whatever the tag points to.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Settings of the server, as in its configuration file: {file-reserved-time: 7d}. A change restarts the pods one by one.
settings: {}
# A job lets the image check the settings before each install and upgrade. Turn it off if a Secret that the pods mount
# does not exist by then.
checkSettings: true

# The continuous backup. With settings.tiered-storage=true, old segments move to its place too.
backup:
  # s3://NAME/PREFIX, or a folder that all pods share through extraVolumes. Without it there is no backup.
  place: ""
  interval: 10s
  # How far back restore points reach. Without it: 7d, or a longer time that the backup has recorded.
  keep: ""

# The store of backup.place and restore.from.
bucket:
  # Such as https://s3.eu-central-1.amazonaws.com.
  endpoint: ""
  region: us-east-1
  # Put the bucket's name into the host name, and not into the path.
  inHostName: false
  # Server-side encryption that uploads ask for: AES256, aws:kms or aws:kms:KEY.
  encryption: ""
  # A Secret whose keys.yaml has accessKey and secretKey. Pods use a changed one without a restart.
  secret: ""
  # Use the AWS role of the service account in place of a Secret.
  awsRole: false
  # A Secret whose ca.crt has the authority of the endpoint's certificate. Public authorities stay trusted.
  caSecret: ""

# Where the data of a new cluster comes from. It has no effect once any pod has data.
restore:
  # A backup, or with import the store of a stopped RocketMQ broker. A folder is mounted with extraVolumes.
  from: ""
  import: false
  # Take the place of the cluster that made the backup. Leave it out for a drill.
  replace: false
  # Further flags of "raftmq cluster restore", or with import of "raftmq cluster import".
  flags: []

# A job runs "raftmq apply" after each install and upgrade, unless the file is empty.
apply:
  # Topics, groups, quotas and permissions, as "raftmq export" writes them: {topics: {orders: {queues: 16}}}.
  file: {}
  # Delete what the file's sections do not list, with its messages and without a question.
  prune: false

# Each pod's volume. An upgrade cannot change these two; docs/getting-started/kubernetes.md has the steps for a larger size.
storage:
  size: 20Gi
  # The default is the cluster's default class.
  className: ""

# With a size, each pod gets a second volume for its Raft log (--raft-dir); 2Gi are enough. An upgrade cannot change
# these two either.
raftStorage:
  size: ""
  className: ""

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 1Gi

# Access for clients outside Kubernetes, through one more Service for each pod.
external:
  enabled: false
  # NodePort or LoadBalancer.
  type: NodePort
  # Where those clients reach the pods: one name or IP address for each pod. With NodePort, one for all is enough.
  hosts: []
  # NodePort: the port of pod 0. Pod N has this port + N.
  firstNodePort: 30876
  # LoadBalancer: the port of each load balancer, and the networks that may connect to it.
  port: 9876
  sourceRanges: []
  # Local keeps the clients' addresses, which permissions by source need. With NodePort, a port then answers only on
  # the machine of its pod.
  trafficPolicy: Cluster
  # Annotations of each Service. $(HOST) stands for the pod's entry in hosts.
  annotations: {}

security:
  # A Secret with the files of a node's security folder. It turns on TLS and access control.
  secret: ""
  # A Secret with ca.crt, tls.crt and tls.key, as cert-manager writes it. It replaces the certificates of the other one.
  tlsSecret: ""

console:
  # Further host names under which the web console answers, such as that of an Ingress.
  hosts: []

# These two need the Prometheus Operator.
monitoring:
  serviceMonitor: false
  alerts: false
  interval: 15s
  # The labels by which your Prometheus selects them.
  labels: {}

# required: no two pods on one machine. preferred: on one machine if there is no other. Both prefer different zones.
antiAffinity: required
nodeAffinity: {}
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""

# A pod that is deleted stops within about a minute, unless the other nodes are no majority. It then serves until they
# are, for at most this long: one year. With less, an upgrade or a rollback can end the majority.
terminationGracePeriodSeconds: 31536000

# The nodes need no rights in Kubernetes. Annotations give them a role of the cloud.
serviceAccount:
  create: true
  # The default is the name of the StatefulSet, or without create the namespace's default account.
  name: ""
  annotations: {}

# Only the nodes reach each other's ports for Raft and gossip.
networkPolicy:
  enabled: false
  # Who may reach the ports for clients, and the HTTP port, as in a policy's "from". An empty list admits everybody.
  clients: []
  http: []

# Labels of all objects and pods, except for the claims.
commonLabels: {}
podAnnotations: {}
podLabels: {}
# Further environment variables, volumes and mounts, as in a pod's specification.
env: []
extraVolumes: []
extraVolumeMounts: []

# On OpenShift, which chooses user and group itself, set the three numbers to null.
podSecurityContext:
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  runAsNonRoot: true
  seccompProfile:
    type: RuntimeDefault

clusterDomain: cluster.local
# The name of the StatefulSet and of the Service. The default is the release's name, with "-raftmq" if it lacks that.
fullnameOverride: ""
