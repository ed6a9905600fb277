# Values that use every option of the chart. scripts/test-helm lets the API server check the result.
replicas: 5
home: queue
image:
  repository: registry.example.com/raftmq
  tag: "1.0"
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
  pullPolicy: Always
  pullSecrets: [registry]
settings: {file-reserved-time: 7d, max-index-num: 20000000, forward-writes: false, tiered-storage: true}
backup: {place: s3://backups/orders, interval: 30s, keep: 30d}
bucket: {endpoint: "https://s3.example.com", region: eu-central-1, inHostName: true, secret: bucket, caSecret: ca}
restore: {from: /mnt/old/store, import: true, replace: true, flags: [--ignore=pop]}
apply: {file: {topics: {orders: {queues: 16}}}, prune: true}
storage: {size: 1.5Ti, className: fast}
raftStorage: {size: 2Gi, className: local}
resources: {limits: {memory: 4Gi}}
external:
  enabled: true
  type: LoadBalancer
  hosts: [a.example.com, b.example.com, c.example.com, 192.0.2.7, "2001:db8::7"]
  port: 19876
  sourceRanges: [192.0.2.0/24]
  trafficPolicy: Local
  annotations: {external-dns.alpha.kubernetes.io/hostname: $(HOST)}
security: {secret: keys, tlsSecret: certificate}
console: {hosts: [console.example.com]}
monitoring: {serviceMonitor: true, alerts: true, interval: 1m, labels: {release: prometheus}}
antiAffinity: preferred
nodeAffinity:
  requiredDuringSchedulingIgnoredDuringExecution:
    nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: Exists}]}]
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: brokers, operator: Exists}]
topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: rack, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {tier: data}}}
priorityClassName: brokers
terminationGracePeriodSeconds: 600
serviceAccount: {name: brokers, annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::111122223333:role/mq"}}
networkPolicy:
  enabled: true
  clients: [{namespaceSelector: {matchLabels: {team: orders}}}]
  http: [{ipBlock: {cidr: 192.0.2.0/24}}]
commonLabels: {owner: platform}
podAnnotations: {team: orders}
podLabels: {tier: data}
env: [{name: TZ, value: Europe/Berlin}]
extraVolumes: [{name: old, persistentVolumeClaim: {claimName: rocketmq}}, {name: ca, configMap: {name: ca}}]
extraVolumeMounts: [{name: old, mountPath: /mnt/old, readOnly: true}, {name: ca, mountPath: /etc/ca}]
podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}
clusterDomain: example.internal
fullnameOverride: queue
