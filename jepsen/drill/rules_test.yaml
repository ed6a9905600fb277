# Tests of the shipped alert rules at their real durations: promtool test rules jepsen/drill/rules_test.yaml
#
# Series have one value per minute. "1x9" is ten values, "stale" ends a series as a failed scrape does, and "_x9" leaves
# out nine minutes. promtool compares the alerts that fire; it takes "for" into account, so an alert that fires at the
# end of a leader change or an outage did not begin again in it.
rule_files: [../../docs/monitoring/alerts.yaml]
evaluation_interval: 15s

tests:
  - name: nodes die one after the other, and come back
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="n1"}
        values: 1x29 0x29 1x9
      - series: raftmq_leader{job="raftmq", instance="n1"}
        values: 1x19 0x9 stale _x29 1x9
      - series: up{job="raftmq", instance="n2"}
        values: 1x19 0x39 1x9
      - series: raftmq_leader{job="raftmq", instance="n2"}
        values: 0x19 stale _x39 0x9
      - series: up{job="raftmq", instance="n3"}
        values: 1x4 0x54 1x9
      - series: raftmq_leader{job="raftmq", instance="n3"}
        values: 0x4 stale _x54 0x9
      - series: raftmq_voters{job="raftmq", instance="n1"}
        values: 3x29 stale _x29 3x9
    alert_rule_test:
      - {eval_time: 6m, alertname: RaftMQNodeDown}
      - eval_time: 7m
        alertname: RaftMQNodeDown
        exp_alerts: &n3Down
          - exp_labels: {job: raftmq, instance: n3, severity: warning}
            exp_annotations:
              summary: n3 does not respond
              description: The cluster serves as long as a majority is there. Start the node again, or replace it.
              runbook: docs/operations/alerts.md#raftmqnodedown
      - {eval_time: 14m, alertname: RaftMQOneFailureFromOutage}
      - eval_time: 15m
        alertname: RaftMQOneFailureFromOutage
        exp_alerts: &noSpare
          - exp_labels: {job: raftmq, severity: critical}
            exp_annotations:
              summary: The cluster has no voter to spare
              description: >-
                It stops when one more node fails, or has stopped already. Start or replace the missing nodes.
              runbook: docs/operations/alerts.md#raftmqonefailurefromoutage
      - {eval_time: 20m15s, alertname: RaftMQNoLeader}
      - eval_time: 20m30s
        alertname: RaftMQNoLeader
        exp_alerts: &noLeader
          - exp_labels: {job: raftmq, severity: critical}
            exp_annotations:
              summary: No node accepts writes
              description: Run "raftmq cluster status"; it says which nodes are missing and what to do.
              runbook: docs/operations/alerts.md#raftmqnoleader
      - {eval_time: 30m, alertname: RaftMQNoLeader, exp_alerts: *noLeader} # the last node has died
      - {eval_time: 59m, alertname: RaftMQNoLeader, exp_alerts: *noLeader}
      - {eval_time: 59m, alertname: RaftMQOneFailureFromOutage, exp_alerts: *noSpare}
      - {eval_time: 60m, alertname: RaftMQNoLeader}
      - {eval_time: 60m, alertname: RaftMQNodeDown}
      - {eval_time: 60m, alertname: RaftMQOneFailureFromOutage}

  - name: a target vanishes, as a deleted pod does; later the node is removed from the cluster
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="n1"}
        values: 1x40
      - series: raftmq_leader{job="raftmq", instance="n1"}
        values: 1x40
      - series: up{job="raftmq", instance="n2"}
        values: 1x40
      - series: raftmq_leader{job="raftmq", instance="n2"}
        values: 0x40
      - series: up{job="raftmq", instance="n3"}
        values: 1x4 stale
      - series: raftmq_leader{job="raftmq", instance="n3"}
        values: 0x4 stale
      - series: raftmq_voters{job="raftmq", instance="n1"}
        values: 3x29 2x10
    alert_rule_test:
      - {eval_time: 7m, alertname: RaftMQNodeDown, exp_alerts: *n3Down}
      - {eval_time: 29m, alertname: RaftMQNodeDown, exp_alerts: *n3Down}
      - {eval_time: 29m, alertname: RaftMQOneFailureFromOutage, exp_alerts: *noSpare}
      - {eval_time: 30m, alertname: RaftMQNodeDown}

  - name: a node serves its HTTP pages while its replica is down
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="n1"}
        values: 1x40
      - series: raftmq_leader{job="raftmq", instance="n1"}
        values: 1x40
      - series: up{job="raftmq", instance="n2"}
        values: 1x40
      - series: raftmq_leader{job="raftmq", instance="n2"}
        values: 0x40
      - series: up{job="raftmq", instance="n3"}
        values: 1x40
      - series: raftmq_leader{job="raftmq", instance="n3"}
        values: 0x4 stale
      - series: raftmq_voters{job="raftmq", instance="n1"}
        values: 3x40
    alert_rule_test:
      - {eval_time: 7m, alertname: RaftMQNodeDown, exp_alerts: *n3Down}

  - name: a node without a vote is no spare
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="n1"}
        values: 1x40
      - series: raftmq_leader{job="raftmq", instance="n1"}
        values: 1x40
      - series: up{job="raftmq", instance="n2"}
        values: 1x40
      - series: raftmq_leader{job="raftmq", instance="n2"}
        values: 0x40
      - series: up{job="raftmq", instance="n3"}
        values: 1x40
      - series: raftmq_leader{job="raftmq", instance="n3"}
        values: 0x40
      - series: raftmq_voters{job="raftmq", instance="n1"}
        values: 2x40
      - series: raftmq_voter{job="raftmq", instance="n3"}
        values: 0x40
    alert_rule_test:
      - {eval_time: 10m, alertname: RaftMQOneFailureFromOutage, exp_alerts: *noSpare}
      - {eval_time: 10m, alertname: RaftMQNodeDown}

  - name: nothing is scraped
    alert_rule_test:
      - {eval_time: 30s, alertname: RaftMQNoLeader, exp_alerts: *noLeader}

  - name: a cluster of one is well
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="n1"}
        values: 1x20
      - series: raftmq_leader{job="raftmq", instance="n1"}
        values: 1x20
      - series: raftmq_voters{job="raftmq", instance="n1"}
        values: 1x20
    alert_rule_test:
      - {eval_time: 20m, alertname: RaftMQOneFailureFromOutage}
      - {eval_time: 20m, alertname: RaftMQNoLeader}

  # In the next two tests the incident begins at minute 5. n1 leads until minute 70, and n2 from minute 71. All nodes
  # are down from minute 80 to 100. In its first minute, a new leader or a restarted node knows of nothing. The cure is
  # at minute 110.
  # n1 stops leading in the middle of its scrape at minute 70.
  - name: what the leader reports
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="n1"}
        values: 1x79 0x19 1x19
      - series: up{job="raftmq", instance="n2"}
        values: 1x79 0x19 1x19
      - series: raftmq_leader{job="raftmq", instance="n1"}
        values: 1x70 0x8 stale _x19 0x19
      - series: rocketmq_topic_number{job="raftmq", instance="n1"}
        values: 1x69 stale
      - series: rocketmq_topic_number{job="raftmq", instance="n2"}
        values: _x71 1x8 stale _x19 1x19
      - series: raftmq_leader{job="raftmq", instance="n2"}
        values: 0x70 1x8 stale _x19 1x19
      - series: >-
          rocketmq_consumer_lag_latency_milliseconds{job="raftmq", instance="n1", consumer_group="billing", topic="t"}
        values: 0x4 900000x64 stale
      - series: >-
          rocketmq_consumer_lag_latency_milliseconds{job="raftmq", instance="n2", consumer_group="billing", topic="t"}
        values: _x71 0 900000x7 stale _x19 0 900000x8 0x9
      - series: >-
          rocketmq_consumer_lag_latency_milliseconds{job="raftmq", instance="n1",
          consumer_group="CID_RMQ_SYS_DLQ_RESEND"}
        values: 900000x69 stale
      - series: raftmq_consumer_dead_letters{job="raftmq", instance="n1", consumer_group="billing"}
        values: 0x4 37x64 stale
      - series: raftmq_consumer_dead_letters{job="raftmq", instance="n2", consumer_group="billing"}
        values: _x71 0 37x7 stale _x19 0 37x8 0x9
      - series: raftmq_timer_overdue_seconds{job="raftmq", instance="n1"}
        values: 0x4 90x64 stale
      - series: raftmq_timer_overdue_seconds{job="raftmq", instance="n2"}
        values: _x71 0 90x7 stale _x19 0 90x8 0x9
      - series: raftmq_transaction_given_up_waiting{job="raftmq", instance="n1"}
        values: 0x4 3x64 stale
      - series: raftmq_transaction_given_up_waiting{job="raftmq", instance="n2"}
        values: _x71 0 3x7 stale _x19 0 3x8 0x9
      - series: raftmq_metrics_omitted_series{job="raftmq", instance="n1"}
        values: 0x4 12x64 stale
      - series: raftmq_metrics_omitted_series{job="raftmq", instance="n2"}
        values: _x71 0 12x7 stale _x19 0 12x8 0x9
      - series: raftmq_quota_state{job="raftmq", instance="n1", quota="logs_*"}
        values: 0x4 1x14 2x49 stale
      - series: raftmq_quota_state{job="raftmq", instance="n2", quota="logs_*"}
        values: _x71 0 2x7 stale _x19 0 2x8 0x9
      - series: raftmq_replicas_differ{job="raftmq", instance="n1"}
        values: 0x4 1x64 stale
      - series: raftmq_replicas_differ{job="raftmq", instance="n2"}
        values: _x71 0 1x7 stale _x19 0 1x8 0x9
      - series: raftmq_consumer_trouble{job="raftmq", instance="n1", consumer_group="billing", trouble="failing"}
        values: _x5 1x64 stale
      - series: raftmq_consumer_trouble{job="raftmq", instance="n2", consumer_group="billing", trouble="failing"}
        values: _x72 1x7 stale _x20 1x8 stale
      - series: >-
          raftmq_consumer_last_loss_timestamp_seconds{job="raftmq", instance="n1", consumer_group="billing", topic="t"}
        values: _x5 300+60x25 1800x38 stale
      - series: >-
          raftmq_consumer_last_loss_timestamp_seconds{job="raftmq", instance="n2", consumer_group="billing", topic="t"}
        values: _x71 1800x8 stale _x19 1800x19
    alert_rule_test:
      - {eval_time: 9m45s, alertname: RaftMQConsumerBehind}
      - eval_time: 10m
        alertname: RaftMQConsumerBehind
        exp_alerts: &behind
          - exp_labels: {job: raftmq, consumer_group: billing, topic: t, severity: warning}
            exp_annotations:
              summary: billing is 15m 0s behind in t
              description: Run "raftmq group describe -- 'billing'".
              runbook: docs/operations/alerts.md#raftmqconsumerbehind
      - {eval_time: 70m30s, alertname: RaftMQConsumerBehind, exp_alerts: *behind}
      - {eval_time: 71m30s, alertname: RaftMQConsumerBehind, exp_alerts: *behind}
      - {eval_time: 99m, alertname: RaftMQConsumerBehind, exp_alerts: *behind}
      - {eval_time: 100m30s, alertname: RaftMQConsumerBehind, exp_alerts: *behind}
      - {eval_time: 109m, alertname: RaftMQConsumerBehind, exp_alerts: *behind}
      - {eval_time: 110m, alertname: RaftMQConsumerBehind}
      - {eval_time: 9m45s, alertname: RaftMQConsumerFailing}
      - eval_time: 10m
        alertname: RaftMQConsumerFailing
        exp_alerts: &failing
          - exp_labels: {job: raftmq, consumer_group: billing, severity: warning}
            exp_annotations:
              summary: billing fails at least a tenth of its messages
              description: They are retried and then become dead letters. The consumers' logs say why they fail.
              runbook: docs/operations/alerts.md#raftmqconsumerfailing
      - {eval_time: 70m30s, alertname: RaftMQConsumerFailing, exp_alerts: *failing}
      - {eval_time: 71m30s, alertname: RaftMQConsumerFailing, exp_alerts: *failing}
      - {eval_time: 99m, alertname: RaftMQConsumerFailing, exp_alerts: *failing}
      - {eval_time: 100m30s, alertname: RaftMQConsumerFailing, exp_alerts: *failing}
      - {eval_time: 109m, alertname: RaftMQConsumerFailing, exp_alerts: *failing}
      - {eval_time: 112m, alertname: RaftMQConsumerFailing}
      - {eval_time: 4m45s, alertname: RaftMQDeadLetters}
      - eval_time: 5m
        alertname: RaftMQDeadLetters
        exp_alerts: &deadLetters
          - exp_labels: {job: raftmq, consumer_group: billing, severity: warning}
            exp_annotations:
              summary: "billing has dead letters: 37"
              description: Run "raftmq dlq show -- 'billing'", then resend or discard them.
              runbook: docs/operations/alerts.md#raftmqdeadletters
      - {eval_time: 70m30s, alertname: RaftMQDeadLetters, exp_alerts: *deadLetters}
      - {eval_time: 71m30s, alertname: RaftMQDeadLetters, exp_alerts: *deadLetters}
      - {eval_time: 99m, alertname: RaftMQDeadLetters, exp_alerts: *deadLetters}
      - {eval_time: 100m30s, alertname: RaftMQDeadLetters, exp_alerts: *deadLetters}
      - {eval_time: 109m, alertname: RaftMQDeadLetters, exp_alerts: *deadLetters}
      - {eval_time: 110m, alertname: RaftMQDeadLetters}
      - {eval_time: 9m45s, alertname: RaftMQTimersOverdue}
      - eval_time: 10m
        alertname: RaftMQTimersOverdue
        exp_alerts: &timers
          - exp_labels: {job: raftmq, severity: warning}
            exp_annotations:
              summary: Timer messages are 1m 30s late
              description: They wait while a disk is full or a message is damaged. The leader's log says why.
              runbook: docs/operations/alerts.md#raftmqtimersoverdue
      - {eval_time: 70m30s, alertname: RaftMQTimersOverdue, exp_alerts: *timers}
      - {eval_time: 71m30s, alertname: RaftMQTimersOverdue, exp_alerts: *timers}
      - {eval_time: 99m, alertname: RaftMQTimersOverdue, exp_alerts: *timers}
      - {eval_time: 100m30s, alertname: RaftMQTimersOverdue, exp_alerts: *timers}
      - {eval_time: 109m, alertname: RaftMQTimersOverdue, exp_alerts: *timers}
      - {eval_time: 110m, alertname: RaftMQTimersOverdue}
      - {eval_time: 4m45s, alertname: RaftMQTransactionsGivenUp}
      - eval_time: 5m
        alertname: RaftMQTransactionsGivenUp
        exp_alerts: &transactions
          - exp_labels: {job: raftmq, severity: warning}
            exp_annotations:
              summary: "Transactions were given up, and their messages are not delivered: 3"
              description: Run "raftmq transaction list --state given-up", and commit, roll back or check each of them.
              runbook: docs/operations/alerts.md#raftmqtransactionsgivenup
      - {eval_time: 70m30s, alertname: RaftMQTransactionsGivenUp, exp_alerts: *transactions}
      - {eval_time: 71m30s, alertname: RaftMQTransactionsGivenUp, exp_alerts: *transactions}
      - {eval_time: 99m, alertname: RaftMQTransactionsGivenUp, exp_alerts: *transactions}
      - {eval_time: 100m30s, alertname: RaftMQTransactionsGivenUp, exp_alerts: *transactions}
      - {eval_time: 109m, alertname: RaftMQTransactionsGivenUp, exp_alerts: *transactions}
      - {eval_time: 110m, alertname: RaftMQTransactionsGivenUp}
      - {eval_time: 4m45s, alertname: RaftMQQuota}
      - eval_time: 5m
        alertname: RaftMQQuota
        exp_alerts:
          - exp_labels: {job: raftmq, quota: logs_*, severity: warning}
            exp_annotations:
              summary: Quota logs_* is 80 % used
              description: Run "raftmq cluster status"; it says which limit is reached and how to raise it.
              runbook: docs/operations/alerts.md#raftmqquota
      - eval_time: 20m
        alertname: RaftMQQuota
        exp_alerts: &quota
          - exp_labels: {job: raftmq, quota: logs_*, severity: warning}
            exp_annotations:
              summary: Quota logs_* refuses requests
              description: Run "raftmq cluster status"; it says which limit is reached and how to raise it.
              runbook: docs/operations/alerts.md#raftmqquota
      - {eval_time: 70m30s, alertname: RaftMQQuota, exp_alerts: *quota}
      - {eval_time: 71m30s, alertname: RaftMQQuota, exp_alerts: *quota}
      - {eval_time: 99m, alertname: RaftMQQuota, exp_alerts: *quota}
      - {eval_time: 100m30s, alertname: RaftMQQuota, exp_alerts: *quota}
      - {eval_time: 109m, alertname: RaftMQQuota, exp_alerts: *quota}
      - {eval_time: 110m, alertname: RaftMQQuota}
      - {eval_time: 9m45s, alertname: RaftMQSeriesOmitted}
      - eval_time: 10m
        alertname: RaftMQSeriesOmitted
        exp_alerts: &omitted
          - exp_labels: {job: raftmq, severity: warning}
            exp_annotations:
              summary: 12 series of topics and consumer groups are left out of the metrics
              description: Graphs and alerts miss these consumer groups. Raise --metrics-max-series, or delete unused consumer groups.
              runbook: docs/operations/alerts.md#raftmqseriesomitted
      - {eval_time: 70m30s, alertname: RaftMQSeriesOmitted, exp_alerts: *omitted}
      - {eval_time: 71m30s, alertname: RaftMQSeriesOmitted, exp_alerts: *omitted}
      - {eval_time: 99m, alertname: RaftMQSeriesOmitted, exp_alerts: *omitted}
      - {eval_time: 100m30s, alertname: RaftMQSeriesOmitted, exp_alerts: *omitted}
      - {eval_time: 109m, alertname: RaftMQSeriesOmitted, exp_alerts: *omitted}
      - {eval_time: 110m, alertname: RaftMQSeriesOmitted}
      - {eval_time: 4m45s, alertname: RaftMQReplicasDiffer}
      - eval_time: 5m
        alertname: RaftMQReplicasDiffer
        exp_alerts: &differ
          - exp_labels: {job: raftmq, severity: critical}
            exp_annotations:
              summary: Nodes hold different data
              description: Run "raftmq cluster status"; it says which nodes differ and what to do.
              runbook: docs/operations/alerts.md#raftmqreplicasdiffer
      - {eval_time: 70m30s, alertname: RaftMQReplicasDiffer, exp_alerts: *differ}
      - {eval_time: 71m30s, alertname: RaftMQReplicasDiffer, exp_alerts: *differ}
      - {eval_time: 99m, alertname: RaftMQReplicasDiffer, exp_alerts: *differ}
      - {eval_time: 100m30s, alertname: RaftMQReplicasDiffer, exp_alerts: *differ}
      - {eval_time: 109m, alertname: RaftMQReplicasDiffer, exp_alerts: *differ}
      - {eval_time: 110m, alertname: RaftMQReplicasDiffer}
      - {eval_time: 4m45s, alertname: RaftMQMessagesLost}
      - eval_time: 5m
        alertname: RaftMQMessagesLost
        exp_alerts: &lost
          - exp_labels: {job: raftmq, consumer_group: billing, topic: t, severity: critical}
            exp_annotations:
              summary: Messages of t were deleted before billing had read them
              description: Run "raftmq cluster status"; it says how many, and whether age or a full disk was the reason.
              runbook: docs/operations/alerts.md#raftmqmessageslost
      - {eval_time: 70m30s, alertname: RaftMQMessagesLost, exp_alerts: *lost}
      - {eval_time: 99m, alertname: RaftMQMessagesLost, exp_alerts: *lost}
      - {eval_time: 103m, alertname: RaftMQMessagesLost} # the last loss is more than an hour ago

  - name: what a node reports
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="n1"}
        values: 1x79 0x19 1x19
      - series: up{job="raftmq", instance="n2"}
        values: 1x79 0x19 1x19
      - series: raftmq_leader{job="raftmq", instance="n1"}
        values: 1x70 0x8 stale _x19 0x19
      - series: rocketmq_topic_number{job="raftmq", instance="n1"}
        values: 1x69 stale
      - series: rocketmq_topic_number{job="raftmq", instance="n2"}
        values: _x71 1x8 stale _x19 1x19
      - series: raftmq_leader{job="raftmq", instance="n2"}
        values: 0x70 1x8 stale _x19 1x19
      - series: raftmq_disk_used_ratio{job="raftmq", instance="n1"}
        values: 0.5x4 0.85x74 stale _x19 0.5 0.85x8 0.5x9
      - series: raftmq_disk_pressure{job="raftmq", instance="n1"}
        values: 0x4 2x74 stale _x19 0 2x8 0x9
      - series: raftmq_store_running_flags{job="raftmq", instance="n1"}
        values: 0x4 16x74 stale _x19 0 16x8 0x9
      - series: raftmq_damaged_ranges{job="raftmq", instance="n1"}
        values: 0x4 2x74 stale _x19 0 2x8 0x9
      - series: raftmq_data_aside_folders{job="raftmq", instance="n1"}
        values: 0x4 1x74 stale _x19 0 1x8 0x9
      - series: raftmq_catch_up_remaining_bytes{job="raftmq", instance="n1"}
        values: 0x4 1048576x74 stale _x19 0 1048576x8 0x9
      - series: raftmq_clock_difference_seconds{job="raftmq", instance="n1"}
        values: 0x4 5x74 stale _x19 0 5x8 0x9
      - series: process_open_fds{job="raftmq", instance="n1"}
        values: 100x4 900x74 stale _x19 100 900x8 100x9
      - series: process_max_fds{job="raftmq", instance="n1"}
        values: 1000x4 1000x74 stale _x19 1000 1000x8 1000x9
      - series: raftmq_tls_certificate_expiry_timestamp_seconds{job="raftmq", instance="n1"}
        values: 63072000x4 864000x74 stale _x19 63072000 864000x8 63072000x9
    alert_rule_test:
      - {eval_time: 5m45s, alertname: RaftMQDiskFilling}
      - eval_time: 6m
        alertname: RaftMQDiskFilling
        exp_alerts: &filling
          - exp_labels: {job: raftmq, instance: n1, severity: warning}
            exp_annotations:
              summary: "The disk of n1 is filling: it is 85% full"
              description: >-
                Run "raftmq cluster status"; it says how much time is left and which consumer groups would lose messages.
              runbook: docs/operations/alerts.md#raftmqdiskfilling
      - {eval_time: 70m30s, alertname: RaftMQDiskFilling, exp_alerts: *filling}
      - {eval_time: 71m30s, alertname: RaftMQDiskFilling, exp_alerts: *filling}
      - {eval_time: 99m, alertname: RaftMQDiskFilling, exp_alerts: *filling}
      - {eval_time: 100m30s, alertname: RaftMQDiskFilling, exp_alerts: *filling}
      - {eval_time: 109m, alertname: RaftMQDiskFilling, exp_alerts: *filling}
      - {eval_time: 110m, alertname: RaftMQDiskFilling}
      - {eval_time: 4m45s, alertname: RaftMQDiskFull}
      - eval_time: 5m
        alertname: RaftMQDiskFull
        exp_alerts: &full
          - exp_labels: {job: raftmq, instance: n1, severity: critical}
            exp_annotations:
              summary: The disk of n1 is so full that messages are deleted early or refused
              description: Free or add space now. "raftmq cluster status" says which consumer groups lose messages.
              runbook: docs/operations/alerts.md#raftmqdiskfull
      - {eval_time: 70m30s, alertname: RaftMQDiskFull, exp_alerts: *full}
      - {eval_time: 71m30s, alertname: RaftMQDiskFull, exp_alerts: *full}
      - {eval_time: 99m, alertname: RaftMQDiskFull, exp_alerts: *full}
      - {eval_time: 100m30s, alertname: RaftMQDiskFull, exp_alerts: *full}
      - {eval_time: 109m, alertname: RaftMQDiskFull, exp_alerts: *full}
      - {eval_time: 110m, alertname: RaftMQDiskFull}
      - {eval_time: 5m45s, alertname: RaftMQStoreRefuses}
      - eval_time: 6m
        alertname: RaftMQStoreRefuses
        exp_alerts: &refuses
          - exp_labels: {job: raftmq, instance: n1, severity: critical}
            exp_annotations:
              summary: "The store of n1 cannot read or write: its disk is full or fails"
              description: Free some space or repair the disk. The node resumes by itself.
              runbook: docs/operations/alerts.md#raftmqstorerefuses
      - {eval_time: 70m30s, alertname: RaftMQStoreRefuses, exp_alerts: *refuses}
      - {eval_time: 71m30s, alertname: RaftMQStoreRefuses, exp_alerts: *refuses}
      - {eval_time: 99m, alertname: RaftMQStoreRefuses, exp_alerts: *refuses}
      - {eval_time: 100m30s, alertname: RaftMQStoreRefuses, exp_alerts: *refuses}
      - {eval_time: 109m, alertname: RaftMQStoreRefuses, exp_alerts: *refuses}
      - {eval_time: 110m, alertname: RaftMQStoreRefuses}
      - {eval_time: 19m45s, alertname: RaftMQDamagedData}
      - eval_time: 20m
        alertname: RaftMQDamagedData
        exp_alerts: &damaged
          - exp_labels: {job: raftmq, instance: n1, severity: critical}
            exp_annotations:
              summary: n1 has damaged data that was not repaired from another node
              description: Start all nodes; one of them may have a good copy. "raftmq cluster status" names the range.
              runbook: docs/operations/alerts.md#raftmqdamageddata
      - {eval_time: 70m30s, alertname: RaftMQDamagedData, exp_alerts: *damaged}
      - {eval_time: 71m30s, alertname: RaftMQDamagedData, exp_alerts: *damaged}
      - {eval_time: 99m, alertname: RaftMQDamagedData, exp_alerts: *damaged}
      - {eval_time: 100m30s, alertname: RaftMQDamagedData, exp_alerts: *damaged}
      - {eval_time: 109m, alertname: RaftMQDamagedData, exp_alerts: *damaged}
      - {eval_time: 110m, alertname: RaftMQDamagedData}
      - {eval_time: 4m45s, alertname: RaftMQDataSetAside}
      - eval_time: 5m
        alertname: RaftMQDataSetAside
        exp_alerts: &aside
          - exp_labels: {job: raftmq, instance: n1, severity: warning}
            exp_annotations:
              summary: n1 has moved damaged or different data to aside/
              description: Examine that folder, then delete it. "raftmq cluster status" names the reason.
              runbook: docs/operations/alerts.md#raftmqdatasetaside
      - {eval_time: 70m30s, alertname: RaftMQDataSetAside, exp_alerts: *aside}
      - {eval_time: 71m30s, alertname: RaftMQDataSetAside, exp_alerts: *aside}
      - {eval_time: 99m, alertname: RaftMQDataSetAside, exp_alerts: *aside}
      - {eval_time: 100m30s, alertname: RaftMQDataSetAside, exp_alerts: *aside}
      - {eval_time: 109m, alertname: RaftMQDataSetAside, exp_alerts: *aside}
      - {eval_time: 110m, alertname: RaftMQDataSetAside}
      - {eval_time: 64m45s, alertname: RaftMQReplicaBehind}
      - eval_time: 65m
        alertname: RaftMQReplicaBehind
        exp_alerts: &lacks
          - exp_labels: {job: raftmq, instance: n1, severity: warning}
            exp_annotations:
              summary: n1 still lacks 1MiB of the log
              description: Run "raftmq cluster status"; it shows the rate and the time that is left.
              runbook: docs/operations/alerts.md#raftmqreplicabehind
      - {eval_time: 70m30s, alertname: RaftMQReplicaBehind, exp_alerts: *lacks}
      - {eval_time: 71m30s, alertname: RaftMQReplicaBehind, exp_alerts: *lacks}
      - {eval_time: 99m, alertname: RaftMQReplicaBehind, exp_alerts: *lacks}
      - {eval_time: 100m30s, alertname: RaftMQReplicaBehind, exp_alerts: *lacks}
      - {eval_time: 109m, alertname: RaftMQReplicaBehind, exp_alerts: *lacks}
      - {eval_time: 110m, alertname: RaftMQReplicaBehind}
      - {eval_time: 9m45s, alertname: RaftMQClocksDiffer}
      - eval_time: 10m
        alertname: RaftMQClocksDiffer
        exp_alerts: &clocks
          - exp_labels: {job: raftmq, instance: n1, severity: warning}
            exp_annotations:
              summary: The clock of n1 differs by 5s from another node's
              description: Run "raftmq cluster status"; it says whose clock differs from most others.
              runbook: docs/operations/alerts.md#raftmqclocksdiffer
      - {eval_time: 70m30s, alertname: RaftMQClocksDiffer, exp_alerts: *clocks}
      - {eval_time: 71m30s, alertname: RaftMQClocksDiffer, exp_alerts: *clocks}
      - {eval_time: 99m, alertname: RaftMQClocksDiffer, exp_alerts: *clocks}
      - {eval_time: 100m30s, alertname: RaftMQClocksDiffer, exp_alerts: *clocks}
      - {eval_time: 109m, alertname: RaftMQClocksDiffer, exp_alerts: *clocks}
      - {eval_time: 110m, alertname: RaftMQClocksDiffer}
      - {eval_time: 14m45s, alertname: RaftMQFewFilesLeft}
      - eval_time: 15m
        alertname: RaftMQFewFilesLeft
        exp_alerts: &files
          - exp_labels: {job: raftmq, instance: n1, severity: warning}
            exp_annotations:
              summary: n1 uses 90% of its connections or open files
              description: Raise LimitNOFILE, or find the clients that leave connections open.
              runbook: docs/operations/alerts.md#raftmqfewfilesleft
      - {eval_time: 70m30s, alertname: RaftMQFewFilesLeft, exp_alerts: *files}
      - {eval_time: 71m30s, alertname: RaftMQFewFilesLeft, exp_alerts: *files}
      - {eval_time: 99m, alertname: RaftMQFewFilesLeft, exp_alerts: *files}
      - {eval_time: 100m30s, alertname: RaftMQFewFilesLeft, exp_alerts: *files}
      - {eval_time: 109m, alertname: RaftMQFewFilesLeft, exp_alerts: *files}
      - {eval_time: 110m, alertname: RaftMQFewFilesLeft}
      - {eval_time: 4m45s, alertname: RaftMQCertificateExpiring}
      - eval_time: 5m
        alertname: RaftMQCertificateExpiring
        exp_alerts: &certificate
          - exp_labels: {job: raftmq, instance: n1, severity: warning}
            exp_annotations:
              summary: The certificate of n1 is valid only until 1970-01-11 00:00:00 +0000 UTC
              description: After that, clients and other nodes refuse this node. Run "raftmq security renew".
              runbook: docs/operations/alerts.md#raftmqcertificateexpiring
      - {eval_time: 70m30s, alertname: RaftMQCertificateExpiring, exp_alerts: *certificate}
      - {eval_time: 71m30s, alertname: RaftMQCertificateExpiring, exp_alerts: *certificate}
      - {eval_time: 99m, alertname: RaftMQCertificateExpiring, exp_alerts: *certificate}
      - {eval_time: 100m30s, alertname: RaftMQCertificateExpiring, exp_alerts: *certificate}
      - {eval_time: 109m, alertname: RaftMQCertificateExpiring, exp_alerts: *certificate}
      - {eval_time: 110m, alertname: RaftMQCertificateExpiring}

  - name: a disk that fills is announced before anything is deleted
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="n1"}
        values: 1x90
      - series: raftmq_leader{job="raftmq", instance="n1"}
        values: 1x90
      - series: rocketmq_topic_number{job="raftmq", instance="n1"}
        values: 1x90
      - series: raftmq_disk_used_ratio{job="raftmq", instance="n1"}
        values: 0.85x9
      - series: raftmq_disk_pressure{job="raftmq", instance="n1"}
        values: 1x9
    alert_rule_test:
      - {eval_time: 9m, alertname: RaftMQDiskFilling, exp_alerts: *filling}
      - {eval_time: 9m, alertname: RaftMQDiskFull}

  - name: a registration with RocketMQ fails, and a client is repointed too early
    interval: 1m
    input_series:
      - series: raftmq_registration_failing{job="raftmq", instance="n1", name_server="ns1:9876"}
        values: 1 0 1x5 0x5
      - series: raftmq_registration_split_topics{job="raftmq", instance="n1"}
        values: 1 0 1x5 0x5
    alert_rule_test:
      - {eval_time: 3m, alertname: RaftMQRegistrationFails}
      - {eval_time: 3m, alertname: RaftMQTopicSplit}
      - eval_time: 6m
        alertname: RaftMQRegistrationFails
        exp_alerts:
          - exp_labels: {job: raftmq, instance: n1, name_server: "ns1:9876", severity: warning}
            exp_annotations:
              summary: n1 is not properly registered with RocketMQ at ns1:9876
              description: Clients of that name server may not find the moved topics. Run "raftmq cluster status".
              runbook: docs/operations/alerts.md#raftmqregistrationfails
      - eval_time: 6m
        alertname: RaftMQTopicSplit
        exp_alerts:
          - exp_labels: {job: raftmq, severity: critical}
            exp_annotations:
              summary: Some clients see only RaftMQ's queues of a topic, or only RocketMQ's queues
              description: They miss messages. Run "raftmq cluster status"; it names the topics and the clients.
              runbook: docs/operations/alerts.md#raftmqtopicsplit
      - {eval_time: 10m, alertname: RaftMQRegistrationFails}
      - {eval_time: 10m, alertname: RaftMQTopicSplit}

  - name: connections reach their limit while files are left
    interval: 1m
    input_series:
      - series: raftmq_client_connections_used_ratio{job="raftmq", instance="n1"}
        values: 0.9x10
      - series: process_open_fds{job="raftmq", instance="n1"}
        values: 600x10
      - series: process_max_fds{job="raftmq", instance="n1"}
        values: 1000x10
    alert_rule_test:
      - {eval_time: 10m, alertname: RaftMQFewFilesLeft, exp_alerts: *files}

  - name: a loss is reported for an hour
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="n1"}
        values: 1x90
      - series: raftmq_leader{job="raftmq", instance="n1"}
        values: 1x90
      - series: rocketmq_topic_number{job="raftmq", instance="n1"}
        values: 1x90
      - series: >-
          raftmq_consumer_last_loss_timestamp_seconds{job="raftmq", instance="n1", consumer_group="billing", topic="t"}
        values: _x5 300x85
    alert_rule_test:
      - {eval_time: 64m, alertname: RaftMQMessagesLost, exp_alerts: *lost}
      - {eval_time: 65m, alertname: RaftMQMessagesLost}

  - name: the consumers of a failing group crash at minute 20, and work again from minute 50
    interval: 30s
    input_series:
      - series: up{job="raftmq", instance="n1"}
        values: 1x180
      - series: raftmq_leader{job="raftmq", instance="n1"}
        values: 1x180
      - series: rocketmq_topic_number{job="raftmq", instance="n1"}
        values: 1x180
      - series: raftmq_consumer_trouble{job="raftmq", instance="n1", consumer_group="billing", trouble="failing"}
        values: 1x39 stale
      - series: rocketmq_consumer_lag_messages{job="raftmq", instance="n1", consumer_group="billing", topic="t"}
        values: 7x180
      - series: rocketmq_messages_out_total{job="raftmq", instance="n1", consumer_group="billing", topic="t"}
        values: 0+10x39 390x59 400+10x80
    alert_rule_test:
      - {eval_time: 50m30s, alertname: RaftMQConsumerFailing, exp_alerts: *failing}
      - {eval_time: 52m, alertname: RaftMQConsumerFailing}

  - name: one message fails once
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="n1"}
        values: 1x90
      - series: raftmq_leader{job="raftmq", instance="n1"}
        values: 1x90
      - series: rocketmq_topic_number{job="raftmq", instance="n1"}
        values: 1x90
      - series: raftmq_consumer_trouble{job="raftmq", instance="n1", consumer_group="billing", trouble="failing"}
        values: _x5 1x1 stale
      - series: raftmq_consumer_waiting_retries{job="raftmq", instance="n1", consumer_group="billing"}
        values: 0x4 1 0x20
    alert_rule_test:
      - {eval_time: 10m, alertname: RaftMQConsumerFailing}
      - {eval_time: 11m, alertname: RaftMQConsumerFailing}

  - name: sends are slow until the node dies at minute 20, and quick after its start at minute 40
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="n1"}
        values: 1x19 0x19 1x9
      - series: raftmq_leader{job="raftmq", instance="n1"}
        values: 1x19 stale _x19 1x9
      - series: rocketmq_topic_number{job="raftmq", instance="n1"}
        values: 1x19 stale _x19 1x9
      - series: raftmq_send_duration_seconds_bucket{job="raftmq", instance="n1", le="0.5"}
        values: 0x19 stale _x19 0+60x9
      - series: raftmq_send_duration_seconds_bucket{job="raftmq", instance="n1", le="1"}
        values: 0+60x19 stale _x19 0+60x9
      - series: raftmq_send_duration_seconds_bucket{job="raftmq", instance="n1", le="+Inf"}
        values: 0+60x19 stale _x19 0+60x9
    alert_rule_test:
      - {eval_time: 10m45s, alertname: RaftMQSlowSends}
      - eval_time: 11m
        alertname: RaftMQSlowSends
        exp_alerts: &slow
          - exp_labels: {job: raftmq, severity: warning}
            exp_annotations:
              summary: 1 % of the sends take longer than 995ms
              description: >-
                A send waits for the disks of a majority. Look at the disks and at the network between the nodes.
              runbook: docs/operations/alerts.md#raftmqslowsends
      - {eval_time: 41m, alertname: RaftMQSlowSends, exp_alerts: *slow}
      - {eval_time: 43m, alertname: RaftMQSlowSends}

  - name: the bucket fails from minute 10, n2 leads from minute 20, and the bucket works from minute 30
    interval: 1m
    input_series:
      - {series: 'raftmq_leader{job="raftmq", instance="n1"}', values: 1x19 0x40}
      - {series: 'raftmq_leader{job="raftmq", instance="n2"}', values: 0x19 1x19 0x20}
      - {series: 'raftmq_leader{job="raftmq", instance="n3"}', values: 0x39 1x20}
      - {series: 'rocketmq_topic_number{job="raftmq", instance="n1"}', values: 1x19 stale}
      - {series: 'rocketmq_topic_number{job="raftmq", instance="n2"}', values: _x20 1x19 stale}
      - {series: 'raftmq_backup_interval_seconds{job="raftmq", instance="n1"}', values: 10x60}
      - {series: 'raftmq_backup_interval_seconds{job="raftmq", instance="n2"}', values: 10x60}
      - {series: 'raftmq_backup_age_seconds{job="raftmq", instance="n1"}', values: Inf 9x8 20+60x9 stale}
      - {series: 'raftmq_backup_age_seconds{job="raftmq", instance="n2"}', values: _x21 680+60x8 9x9 stale}
      # n3 has no bucket, and leads from minute 40.
      - {series: 'rocketmq_topic_number{job="raftmq", instance="n3"}', values: _x40 1x20}
    alert_rule_test:
      - {eval_time: 6m, alertname: RaftMQBackupLate}
      - {eval_time: 15m, alertname: RaftMQBackupLate}
      - eval_time: 16m
        alertname: RaftMQBackupLate
        exp_alerts: &backup
          - exp_labels: {job: raftmq, severity: warning}
            exp_annotations:
              summary: The continuous backup is more than a minute late
              description: A loss of all nodes would cost everything since the last restore point. Run "raftmq cluster status"; it says why.
              runbook: docs/operations/alerts.md#raftmqbackuplate
      - {eval_time: 22m, alertname: RaftMQBackupLate, exp_alerts: *backup}
      - {eval_time: 30m, alertname: RaftMQBackupLate}
      - {eval_time: 45m, alertname: RaftMQBackupLate, exp_alerts: *backup}

  - name: the bucket of tiered storage is away from minute 10 to 30, and the leader changes meanwhile
    interval: 1m
    input_series:
      - {series: 'raftmq_leader{job="raftmq", instance="n1"}', values: 1x19 0x40}
      - {series: 'raftmq_leader{job="raftmq", instance="n2"}', values: 0x19 1x40}
      - {series: 'raftmq_voters{job="raftmq", instance="n1"}', values: 3x60}
      - {series: 'rocketmq_topic_number{job="raftmq", instance="n1"}', values: 1x19 stale}
      - {series: 'rocketmq_topic_number{job="raftmq", instance="n2"}', values: _x20 1x40}
      - {series: 'raftmq_tier_offload_stalled_seconds{job="raftmq", instance="n1"}', values: 8x9 60+60x9 0x40}
      - {series: 'raftmq_tier_offload_stalled_seconds{job="raftmq", instance="n2"}', values: 0x20 5+60x8 0x30}
      - {series: 'raftmq_tier_failing_reads{job="raftmq", instance="n1"}', values: 0x4 1 0x3 4x9 0x40}
      - {series: 'raftmq_tier_failing_reads{job="raftmq", instance="n2"}', values: 0x20 4x8 0x30}
    alert_rule_test:
      - {eval_time: 12m, alertname: RaftMQOffloadingStalled}
      - eval_time: 22m
        alertname: RaftMQOffloadingStalled
        exp_alerts:
          - exp_labels: {job: raftmq, severity: warning}
            exp_annotations:
              summary: Old segments do not move to the bucket
              description: The disks fill until sends are refused. Run "raftmq cluster status"; it says why, and how long they last.
              runbook: docs/operations/alerts.md#raftmqoffloadingstalled
      - {eval_time: 32m, alertname: RaftMQOffloadingStalled}
      - {eval_time: 12m, alertname: RaftMQTieredReadsFail}
      - eval_time: 22m
        alertname: RaftMQTieredReadsFail
        exp_alerts:
          - exp_labels: {job: raftmq, severity: warning}
            exp_annotations:
              summary: Tiered messages cannot be read
              description: Their consumers wait. Run "raftmq cluster status"; it names the node, the object and the error.
              runbook: docs/operations/alerts.md#raftmqtieredreadsfail
      - {eval_time: 32m, alertname: RaftMQTieredReadsFail}

  - name: one of two broker groups loses its leader, dies, and is retired; the other one's alerts are its own
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="a1"}
        values: 1x60
      - series: raftmq_leader{job="raftmq", instance="a1", broker_group="a"}
        values: 1x60
      - series: raftmq_voters{job="raftmq", instance="a1", broker_group="a"}
        values: 1x60
      - series: rocketmq_topic_number{job="raftmq", instance="a1", broker_group="a"}
        values: 9x60
      - series: raftmq_directory_outdated_seconds{job="raftmq", instance="a1", broker_group="a", of_group="b"}
        values: 0x9 30+60x29 stale
      - series: up{job="raftmq", instance="b1"}
        values: 1x19 0x19 stale
      - series: raftmq_leader{job="raftmq", instance="b1", broker_group="b"}
        values: 1x9 0x9 stale
      - series: raftmq_voters{job="raftmq", instance="b1", broker_group="b"}
        values: 1x19 stale
      - series: rocketmq_topic_number{job="raftmq", instance="b1", broker_group="b"}
        values: 9x9 stale
      - series: raftmq_consumer_dead_letters{job="raftmq", instance="b1", broker_group="b", consumer_group="billing"}
        values: 3x9 stale
    alert_rule_test:
      - {eval_time: 9m, alertname: RaftMQNoLeader}
      - {eval_time: 9m, alertname: RaftMQNodeDown}
      - eval_time: 11m
        alertname: RaftMQNoLeader
        exp_alerts: &noLeaderInB
          - exp_labels: {job: raftmq, broker_group: b, severity: critical}
            exp_annotations:
              summary: No node of broker group b accepts writes
              description: Run "raftmq cluster status"; it says which nodes are missing and what to do.
              runbook: docs/operations/alerts.md#raftmqnoleader
      - {eval_time: 20m, alertname: RaftMQNoLeader, exp_alerts: *noLeaderInB}
      - {eval_time: 39m, alertname: RaftMQNoLeader, exp_alerts: *noLeaderInB}
      - eval_time: 39m
        alertname: RaftMQNodeDown
        exp_alerts:
          - exp_labels: {job: raftmq, broker_group: b, instance: b1, severity: warning}
            exp_annotations:
              summary: b1 does not respond
              description: The cluster serves as long as a majority is there. Start the node again, or replace it.
              runbook: docs/operations/alerts.md#raftmqnodedown
      - {eval_time: 14m, alertname: RaftMQDirectoryOld}
      - eval_time: 15m
        alertname: RaftMQDirectoryOld
        exp_alerts: &oldDirectory
          - exp_labels: {job: raftmq, broker_group: a, of_group: b, severity: warning}
            exp_annotations:
              summary: Broker group a gets no updates from b
              description: Its routes and users may be out of date. Run "raftmq cluster status".
              runbook: docs/operations/alerts.md#raftmqdirectoryold
      - eval_time: 39m # The leader of a does not end what that of b has reported.
        alertname: RaftMQDeadLetters
        exp_alerts:
          - exp_labels: {job: raftmq, broker_group: b, consumer_group: billing, severity: warning}
            exp_annotations:
              summary: "billing has dead letters: 3"
              description: Run "raftmq dlq show -- 'billing'", then resend or discard them.
              runbook: docs/operations/alerts.md#raftmqdeadletters
    promql_expr_test:
      - {eval_time: 41m, expr: ALERTS}

  - name: a node starts again at minute 20, and has its label only when it leads
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="a1"}
        values: 1x9 0x9 1x9
      - series: raftmq_leader{job="raftmq", instance="a1"}
        values: _x20 0 stale
      - series: raftmq_voters{job="raftmq", instance="a1"}
        values: _x20 1 stale
      - series: raftmq_leader{job="raftmq", instance="a1", broker_group="a"}
        values: 1x9 stale _x10 1x9
      - series: raftmq_voters{job="raftmq", instance="a1", broker_group="a"}
        values: 1x9 stale _x10 1x9
      - series: rocketmq_topic_number{job="raftmq", instance="a1", broker_group="a"}
        values: 9x9 stale _x10 9x9
      - series: raftmq_directory_outdated_seconds{job="raftmq", instance="a1", broker_group="a", of_group="b"}
        values: 30+60x9 stale _x10 30+60x9
    alert_rule_test:
      - {eval_time: 20m30s, alertname: RaftMQDirectoryOld, exp_alerts: *oldDirectory}
      - {eval_time: 22m, alertname: RaftMQDirectoryOld, exp_alerts: *oldDirectory}

  - name: a cluster gets a second broker group, and with it the label; no alert stays behind without it
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="a1"}
        values: 1x30
      - series: raftmq_leader{job="raftmq", instance="a1"}
        values: 1x9 stale
      - series: raftmq_voters{job="raftmq", instance="a1"}
        values: 1x9 stale
      - series: rocketmq_topic_number{job="raftmq", instance="a1"}
        values: 9x9 stale
      - series: raftmq_quota_state{job="raftmq", instance="a1", quota="orders"}
        values: 1x9 stale
      - series: raftmq_leader{job="raftmq", instance="a1", broker_group="a"}
        values: _x10 1x20
      - series: raftmq_voters{job="raftmq", instance="a1", broker_group="a"}
        values: _x10 1x20
      - series: rocketmq_topic_number{job="raftmq", instance="a1", broker_group="a"}
        values: _x10 9x20
      - series: raftmq_directory_outdated_seconds{job="raftmq", instance="a1", broker_group="a", of_group="b"}
        values: _x10 0x20
    promql_expr_test:
      - eval_time: 9m
        expr: count(ALERTS)
        exp_samples: [{value: 1}]
      - {eval_time: 11m, expr: ALERTS} # Group b is in another job, as with the Helm chart.
      - {eval_time: 30m, expr: ALERTS}

  - name: each broker group needs its own spare voter
    interval: 1m
    input_series:
      - series: up{job="raftmq", instance="a1"}
        values: 1x20
      - series: raftmq_leader{job="raftmq", instance="a1", broker_group="a"}
        values: 1x20
      - series: up{job="raftmq", instance="a2"}
        values: 1x20
      - series: raftmq_leader{job="raftmq", instance="a2", broker_group="a"}
        values: 0x20
      - series: up{job="raftmq", instance="a3"}
        values: 1x20
      - series: raftmq_leader{job="raftmq", instance="a3", broker_group="a"}
        values: 0x20
      - series: up{job="raftmq", instance="b1"}
        values: 1x20
      - series: raftmq_leader{job="raftmq", instance="b1", broker_group="b"}
        values: 1x20
      - series: up{job="raftmq", instance="b2"}
        values: 1x20
      - series: raftmq_leader{job="raftmq", instance="b2", broker_group="b"}
        values: 0x20
      - series: raftmq_voters{job="raftmq", instance="a1", broker_group="a"}
        values: 3x20
      - series: raftmq_voters{job="raftmq", instance="b1", broker_group="b"}
        values: 3x20
    alert_rule_test:
      - eval_time: 11m
        alertname: RaftMQOneFailureFromOutage
        exp_alerts:
          - exp_labels: {job: raftmq, broker_group: b, severity: critical}
            exp_annotations:
              summary: Broker group b has no voter to spare
              description: >-
                It stops when one more node fails, or has stopped already. Start or replace the missing nodes.
              runbook: docs/operations/alerts.md#raftmqonefailurefromoutage

  - name: an object of tiered storage is missing from minute 10 to 30, and the leader changes meanwhile
    interval: 1m
    input_series:
      - {series: 'raftmq_leader{job="raftmq", instance="n1"}', values: 1x19 0x40}
      - {series: 'raftmq_leader{job="raftmq", instance="n2"}', values: 0x19 1x40}
      - {series: 'raftmq_voters{job="raftmq", instance="n1"}', values: 3x60}
      - {series: 'rocketmq_topic_number{job="raftmq", instance="n1"}', values: 1x19 stale}
      - {series: 'rocketmq_topic_number{job="raftmq", instance="n2"}', values: _x20 1x40}
      - {series: 'raftmq_tier_unreadable_objects{job="raftmq", instance="n1"}', values: 0x9 1x9 0x40}
      - {series: 'raftmq_tier_unreadable_objects{job="raftmq", instance="n2"}', values: 0x20 1x8 0x30}
    alert_rule_test:
      - {eval_time: 12m, alertname: RaftMQTierObjectsLost}
      - eval_time: 22m
        alertname: RaftMQTierObjectsLost
        exp_alerts:
          - exp_labels: {job: raftmq, severity: critical}
            exp_annotations:
              summary: Objects of tiered storage are missing or damaged
              description: The bucket had the only copy of their messages. Run "raftmq bucket verify"; it names the objects.
              runbook: docs/operations/alerts.md#raftmqtierobjectslost
      - {eval_time: 32m, alertname: RaftMQTierObjectsLost}

  - name: the index of lite topics is rebuilt from minute 10, names are many from 30, and subscriptions from 50
    interval: 1m
    input_series:
      - {series: 'raftmq_leader{job="raftmq", instance="n1"}', values: 1x70}
      - {series: 'raftmq_voters{job="raftmq", instance="n1"}', values: 1x70}
      - {series: 'rocketmq_topic_number{job="raftmq", instance="n1"}', values: 1x70}
      - {series: 'raftmq_lite_index_unready{job="raftmq", instance="n1"}', values: 0x9 1x9 0x50}
      - {series: 'raftmq_lite_topics_limit{job="raftmq", instance="n1"}', values: 100x70}
      - {series: 'raftmq_lite_topics{job="raftmq", instance="n1"}', values: 79x29 80x9 5x30}
      - {series: 'raftmq_lite_subscriptions{job="raftmq", instance="n1"}', values: 0x49 90x9 0x10}
    alert_rule_test:
      - {eval_time: 14m, alertname: RaftMQLiteTopics}
      - eval_time: 16m
        alertname: RaftMQLiteTopics
        exp_alerts:
          - exp_labels: {job: raftmq, instance: n1, severity: warning}
            exp_annotations:
              summary: The index of lite topics on n1 fails or is being rebuilt
              description: Run "raftmq cluster status"; it says what to do.
              runbook: docs/operations/alerts.md#raftmqlitetopics
      - {eval_time: 22m, alertname: RaftMQLiteTopics}
      - eval_time: 36m
        alertname: RaftMQLiteTopics
        exp_alerts:
          - exp_labels: {job: raftmq, severity: warning}
            exp_annotations:
              summary: The limit of lite topics is at least 80 % used
              description: Run "raftmq cluster status"; it says what to do.
              runbook: docs/operations/alerts.md#raftmqlitetopics
      - {eval_time: 42m, alertname: RaftMQLiteTopics}
      - eval_time: 56m
        alertname: RaftMQLiteTopics
        exp_alerts:
          - exp_labels: {job: raftmq, severity: warning}
            exp_annotations:
              summary: The limit of lite topics is at least 80 % used
              description: Run "raftmq cluster status"; it says what to do.
              runbook: docs/operations/alerts.md#raftmqlitetopics
      - {eval_time: 62m, alertname: RaftMQLiteTopics}
