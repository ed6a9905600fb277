topics:
  '%DLQ%billing':
    queues: 1
    retention: 1d
  "007":
    read-queue-nums: 4
    write-queue-nums: 2
    perm: 7
    filter-type: MULTI_TAG
    sys-flag: 1
  "no":
    queues: 8
    perm: r
    message-type: PRIORITY
  orders:
    queues: 16
    order: true
    message-type: FIFO
    retention: 1h30m
    dedup-window: 2m
    standby: false
  sessions:
    queues: 8
    message-type: LITE
    lite-expiration: 2h
groups:
  agents:
    lite-parent: sessions
    lite-exclusive: true
    lite-wildcard: true
    lite-reset-on-takeover: true
    lite-reset-on-unsubscribe: true
    lite-client-quota: 5000
    lite-max-events: 100
  audit:
    retry-policy: '{"type":"EXPONENTIAL","exponentialRetryPolicy":{"initial":1000,"max":60000,"multiplier":3}}'
    consume-enable: false
    consume-broadcast-enable: false
    consume-from-min-enable: false
    consume-timeout-minute: 5
    notify-consumer-ids-changed-enable: false
    broker-id: 1
    which-broker-when-consume-slowly: 2
    sys-flag: 1
  billing:
    retry-max-times: 5
    retry-queue-nums: 2
    retry-delays: [10s, 1m, 5m]
    orderly: true
    priority-factor: 50
    modes: {"no": pull, orders: pop}
    pop-share-queue-nums: {orders: 2}
  plain: {}
quotas:
  '*':
    max-queues: 1000
    max-lite-topics: 50000
  logs_*:
    max-stored: 50GiB
    max-send-rate: 5MiB
permissions:
  billing-app:
    - {cluster: '*', allow: [get], additive: true}
    - {group: billing, allow: [sub], source: [10.2.0.0/16, 192.0.2.1]}
    - {topic: orders*, allow: [pub, sub]}
    - {resource: '*', deny: [all], default: true}
