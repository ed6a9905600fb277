# Prometheus alert rules for RaftMQ. docs/operations/alerts.md says what to do about each alert.
# They expect one cluster in the scrape job "raftmq", scraped at least every 30 s (docs/operations/monitoring.md).
#
# A node that is down reports nothing, and only the leader reports consumer groups. An alert on the plain metrics would
# resolve just when things get worse. So each alert has a recording rule, raftmq:...:held, with the series that are over
# the limit. It repeats its own last value until the node or the leader has been back for two minutes.
#
# With several broker groups, a node's series have the label broker_group, and each rule holds for each group.
# Prometheus does not give "up" that label, so the first rules remember the group of a node that is down.
groups:
  - name: raftmq
    interval: 15s
    rules:
      # Nodes and the leader

      # One series for each broker group. Without an answer from any of its nodes: the last known number, or else the
      # number of targets. A group is forgotten, with its held values, when a leader answers and no node knows the
      # group. Without a leader, nodes that have just started may not know their own group's label yet.
      - record: raftmq:voters
        expr: >-
          max by (job, broker_group) (raftmq_voters{job="raftmq"} > 0)
          or raftmq:voters{job="raftmq"} unless on (job) rocketmq_topic_number{job="raftmq"}
          or raftmq:voters{job="raftmq"} and on (job, broker_group) (
            raftmq_leader{job="raftmq"}
            or label_replace(raftmq_directory_outdated_seconds{job="raftmq"}, "broker_group", "$1", "of_group", "(.*)")
          )
          or on (job) count by (job) (up{job="raftmq"})
      - record: raftmq:voters_running
        expr: >-
          count by (job, broker_group) (raftmq_leader{job="raftmq"} unless raftmq_voter{job="raftmq"} == 0)
          or raftmq:voters{job="raftmq"} * 0
      # 1 or 0 for each node. A target that has vanished, as a deleted pod does, stays while a voter is missing.
      - record: raftmq:node_running
        expr: >-
          raftmq_leader{job="raftmq"} * 0 + 1
          or on (job, instance) (raftmq:node_running{job="raftmq"} * 0 and on (job, instance) up{job="raftmq"})
          or on (job, instance) up{job="raftmq"} * 0
          or on (job, instance) (
            raftmq:node_running{job="raftmq"} * 0
            and on (job, broker_group) raftmq:voters_running{job="raftmq"} < raftmq:voters{job="raftmq"}
          )
      - record: raftmq:node_leading
        expr: raftmq_leader{job="raftmq"} or raftmq:node_running{job="raftmq"} * 0
      # Nodes that are down, or were so in the last two minutes.
      - record: raftmq:node_unsettled
        expr: raftmq:node_running{job="raftmq"} and min_over_time(raftmq:node_running{job="raftmq"}[2m]) == 0
      # The node that has led for the last two minutes. A scrape can end between two rules, so the rules that use this
      # or the one above also look at the newest scrape themselves. They take rocketmq_topic_number as the sign of a
      # leader: it is written with the groups' series, and a node may stop leading after it has written raftmq_leader.
      - record: raftmq:leader_settled
        expr: raftmq:node_leading{job="raftmq"} and min_over_time(raftmq:node_leading{job="raftmq"}[2m]) == 1

      - alert: RaftMQNoLeader
        expr: >-
          sum by (job, broker_group) (raftmq_leader{job="raftmq"}) == 0
          or raftmq:voters{job="raftmq", broker_group!=""} * 0 unless on (job, broker_group) raftmq_leader{job="raftmq"}
          or on (job) absent(raftmq_leader{job="raftmq"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No node{{ with $labels.broker_group }} of broker group {{ . }}{{ end }} accepts writes"
          description: Run "raftmq cluster status"; it says which nodes are missing and what to do.
          runbook: docs/operations/alerts.md#raftmqnoleader

      - alert: RaftMQNodeDown
        expr: raftmq:node_running{job="raftmq"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          description: The cluster serves as long as a majority is there. Start the node again, or replace it.
          runbook: docs/operations/alerts.md#raftmqnodedown

      - alert: RaftMQOneFailureFromOutage
        expr: >-
          raftmq:voters_running{job="raftmq"} - floor(raftmq:voters{job="raftmq"} / 2) <= 1
          and raftmq:voters{job="raftmq"} > 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ with $labels.broker_group }}Broker group {{ . }}{{ else }}The cluster{{ end }} has no voter to spare
          description: It stops when one more node fails, or has stopped already. Start or replace the missing nodes.
          runbook: docs/operations/alerts.md#raftmqonefailurefromoutage

      - record: raftmq:directory_outdated_seconds:held
        expr: >-
          max by (job, broker_group, of_group) (raftmq_directory_outdated_seconds{job="raftmq"}) > 0
          or raftmq:directory_outdated_seconds:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQDirectoryOld
        expr: raftmq:directory_outdated_seconds:held{job="raftmq"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Broker group {{ $labels.broker_group }} gets no updates from {{ $labels.of_group }}"
          description: Its routes and users may be out of date. Run "raftmq cluster status".
          runbook: docs/operations/alerts.md#raftmqdirectoryold

      # Consumer groups

      # Groups whose names begin with CID_RMQ_SYS_ are the broker's own.
      - record: raftmq:consumer_lag_milliseconds:held
        expr: >-
          max by (job, broker_group, consumer_group, topic) (
            rocketmq_consumer_lag_latency_milliseconds{job="raftmq", consumer_group!~"CID_RMQ_SYS_.*"}
          ) > 10 * 60 * 1000
          or raftmq:consumer_lag_milliseconds:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQConsumerBehind
        expr: raftmq:consumer_lag_milliseconds:held{job="raftmq"} / 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.consumer_group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: Run "raftmq group describe -- '{{ $labels.consumer_group }}'".
          runbook: docs/operations/alerts.md#raftmqconsumerbehind

      # A group whose consumers have crashed fails nothing any more. It counts as failing while messages wait for it,
      # until it has received messages for two minutes.
      - record: raftmq:consumer_failing:held
        expr: >-
          max by (job, broker_group, consumer_group) (
            max_over_time(raftmq_consumer_trouble{job="raftmq", trouble="failing"}[2m])
          )
          or raftmq:consumer_failing:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
          or raftmq:consumer_failing:held{job="raftmq"}
          and on (job, broker_group, consumer_group) (
            raftmq_consumer_waiting_retries{job="raftmq"} > 0 or rocketmq_consumer_lag_messages{job="raftmq"} > 0
          )
          unless on (job, broker_group, consumer_group) (
            rate(rocketmq_messages_out_total{job="raftmq"}[1m]) > 0
            and rate(rocketmq_messages_out_total{job="raftmq"}[1m] offset 1m) > 0
          )
      - alert: RaftMQConsumerFailing
        expr: raftmq:consumer_failing:held{job="raftmq"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.consumer_group }} fails at least a tenth of its messages"
          description: They are retried and then become dead letters. The consumers' logs say why they fail.
          runbook: docs/operations/alerts.md#raftmqconsumerfailing

      - record: raftmq:consumer_dead_letters:held
        expr: >-
          max by (job, broker_group, consumer_group) (raftmq_consumer_dead_letters{job="raftmq"}) > 0
          or raftmq:consumer_dead_letters:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQDeadLetters
        expr: raftmq:consumer_dead_letters:held{job="raftmq"}
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.consumer_group }} has dead letters: {{ $value | humanize }}"
          description: Run "raftmq dlq show -- '{{ $labels.consumer_group }}'", then resend or discard them.
          runbook: docs/operations/alerts.md#raftmqdeadletters

      - record: raftmq:consumer_last_loss_timestamp_seconds:held
        expr: >-
          max by (job, broker_group, consumer_group, topic) (raftmq_consumer_last_loss_timestamp_seconds{job="raftmq"})
          > time() - 3600
          or raftmq:consumer_last_loss_timestamp_seconds:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQMessagesLost
        expr: raftmq:consumer_last_loss_timestamp_seconds:held{job="raftmq"}
        labels: {severity: critical}
        annotations:
          summary: "Messages of {{ $labels.topic }} were deleted before {{ $labels.consumer_group }} had read them"
          description: Run "raftmq cluster status"; it says how many, and whether age or a full disk was the reason.
          runbook: docs/operations/alerts.md#raftmqmessageslost

      # Messages

      - record: raftmq:timer_overdue_seconds:held
        expr: >-
          max by (job, broker_group) (
            raftmq_timer_overdue_seconds{job="raftmq"} and raftmq_leader{job="raftmq"} == 1
          ) > 60
          or raftmq:timer_overdue_seconds:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQTimersOverdue
        expr: raftmq:timer_overdue_seconds:held{job="raftmq"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Timer messages are {{ $value | humanizeDuration }} late"
          description: They wait while a disk is full or a message is damaged. The leader's log says why.
          runbook: docs/operations/alerts.md#raftmqtimersoverdue

      - record: raftmq:transaction_given_up_waiting:held
        expr: >-
          max by (job, broker_group) (
            raftmq_transaction_given_up_waiting{job="raftmq"} and raftmq_leader{job="raftmq"} == 1
          ) > 0
          or raftmq:transaction_given_up_waiting:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQTransactionsGivenUp
        expr: raftmq:transaction_given_up_waiting:held{job="raftmq"}
        labels: {severity: warning}
        annotations:
          summary: "Transactions were given up, and their messages are not delivered: {{ $value }}"
          description: Run "raftmq transaction list --state given-up", and commit, roll back or check each of them.
          runbook: docs/operations/alerts.md#raftmqtransactionsgivenup

      - record: raftmq:quota_state:held
        expr: >-
          max by (job, broker_group, quota) (raftmq_quota_state{job="raftmq"}) > 0
          or raftmq:quota_state:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQQuota
        expr: raftmq:quota_state:held{job="raftmq"}
        labels: {severity: warning}
        annotations:
          summary: "Quota {{ $labels.quota }} {{ if eq $value 2.0 }}refuses requests{{ else }}is 80 % used{{ end }}"
          description: Run "raftmq cluster status"; it says which limit is reached and how to raise it.
          runbook: docs/operations/alerts.md#raftmqquota

      - record: raftmq:lite_index_unready:held
        expr: >-
          raftmq_lite_index_unready{job="raftmq"} > 0
          or raftmq:lite_index_unready:held{job="raftmq"}
          and on (job, instance) (raftmq:node_unsettled{job="raftmq"} or up{job="raftmq"} == 0)
      - record: raftmq:lite_limit_used:held
        expr: >-
          max by (job, broker_group) (
            (raftmq_lite_topics{job="raftmq"} > raftmq_lite_subscriptions{job="raftmq"}
            or raftmq_lite_subscriptions{job="raftmq"}) / raftmq_lite_topics_limit{job="raftmq"}
            and on (instance) rocketmq_topic_number{job="raftmq"}
          ) >= 0.8
          or raftmq:lite_limit_used:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQLiteTopics
        expr: raftmq:lite_index_unready:held{job="raftmq"} or raftmq:lite_limit_used:held{job="raftmq"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ with $labels.instance }}The index of lite topics on {{ . }} fails or is being rebuilt{{ else }}The limit
            of lite topics is at least 80 % used{{ end }}
          description: Run "raftmq cluster status"; it says what to do.
          runbook: docs/operations/alerts.md#raftmqlitetopics

      - record: raftmq:send_duration_seconds_p99:held
        expr: >-
          histogram_quantile(
            0.99, sum by (job, broker_group, le) (rate(raftmq_send_duration_seconds_bucket{job="raftmq"}[5m]))
          ) > 0.5
          or raftmq:send_duration_seconds_p99:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQSlowSends
        expr: raftmq:send_duration_seconds_p99:held{job="raftmq"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 1 % of the sends take longer than {{ $value | humanizeDuration }}
          description: A send waits for the disks of a majority. Look at the disks and at the network between the nodes.
          runbook: docs/operations/alerts.md#raftmqslowsends

      # Disks

      - record: raftmq:disk_filling:held
        expr: >-
          raftmq_disk_used_ratio{job="raftmq"} and raftmq_disk_pressure{job="raftmq"} >= 1
          or raftmq:disk_filling:held{job="raftmq"}
          and on (job, instance) (raftmq:node_unsettled{job="raftmq"} or up{job="raftmq"} == 0)
      - alert: RaftMQDiskFilling
        expr: raftmq:disk_filling:held{job="raftmq"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is filling: it is {{ $value | humanizePercentage }} full"
          description: >-
            Run "raftmq cluster status"; it says how much time is left and which consumer groups would lose messages.
          runbook: docs/operations/alerts.md#raftmqdiskfilling

      # The leader decides on deletions, so a new leader may need a moment to go on with them.
      - record: raftmq:disk_full:held
        expr: >-
          raftmq_disk_used_ratio{job="raftmq"} and raftmq_disk_pressure{job="raftmq"} >= 2
          or raftmq:disk_full:held{job="raftmq"}
          and on (job, instance) (raftmq:node_unsettled{job="raftmq"} or up{job="raftmq"} == 0)
          or raftmq:disk_full:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQDiskFull
        expr: raftmq:disk_full:held{job="raftmq"}
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is so full that messages are deleted early or refused"
          description: Free or add space now. "raftmq cluster status" says which consumer groups lose messages.
          runbook: docs/operations/alerts.md#raftmqdiskfull

      - record: raftmq:store_running_flags:held
        expr: >-
          raftmq_store_running_flags{job="raftmq"} > 0
          or raftmq:store_running_flags:held{job="raftmq"}
          and on (job, instance) (raftmq:node_unsettled{job="raftmq"} or up{job="raftmq"} == 0)
      - alert: RaftMQStoreRefuses
        expr: raftmq:store_running_flags:held{job="raftmq"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The store of {{ $labels.instance }} cannot read or write: its disk is full or fails"
          description: Free some space or repair the disk. The node resumes by itself.
          runbook: docs/operations/alerts.md#raftmqstorerefuses

      # Replicas

      - record: raftmq:damaged_ranges:held
        expr: >-
          raftmq_damaged_ranges{job="raftmq"} > 0
          or raftmq:damaged_ranges:held{job="raftmq"}
          and on (job, instance) (raftmq:node_unsettled{job="raftmq"} or up{job="raftmq"} == 0)
      - alert: RaftMQDamagedData
        expr: raftmq:damaged_ranges:held{job="raftmq"}
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged data that was not repaired from another node"
          description: Start all nodes; one of them may have a good copy. "raftmq cluster status" names the range.
          runbook: docs/operations/alerts.md#raftmqdamageddata

      # A leader cannot compare itself with a node that is down.
      - record: raftmq:replicas_differ:held
        expr: >-
          max by (job, broker_group) (raftmq_replicas_differ{job="raftmq"}) > 0
          or raftmq:replicas_differ:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
          or raftmq:replicas_differ:held{job="raftmq"}
          and on (job, broker_group) (
            raftmq:node_unsettled{job="raftmq"}
            or raftmq:node_running{job="raftmq"} and on (instance) up{job="raftmq"} == 0
          )
      - alert: RaftMQReplicasDiffer
        expr: raftmq:replicas_differ:held{job="raftmq"}
        labels: {severity: critical}
        annotations:
          summary: Nodes hold different data
          description: Run "raftmq cluster status"; it says which nodes differ and what to do.
          runbook: docs/operations/alerts.md#raftmqreplicasdiffer

      - record: raftmq:data_aside_folders:held
        expr: >-
          raftmq_data_aside_folders{job="raftmq"} > 0
          or raftmq:data_aside_folders:held{job="raftmq"}
          and on (job, instance) (raftmq:node_unsettled{job="raftmq"} or up{job="raftmq"} == 0)
      - alert: RaftMQDataSetAside
        expr: raftmq:data_aside_folders:held{job="raftmq"}
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has moved damaged or different data to aside/"
          description: Examine that folder, then delete it. "raftmq cluster status" names the reason.
          runbook: docs/operations/alerts.md#raftmqdatasetaside

      # A node begins its fetch again with each new leader.
      - record: raftmq:catch_up_remaining_bytes:held
        expr: >-
          raftmq_catch_up_remaining_bytes{job="raftmq"} > 0
          or raftmq:catch_up_remaining_bytes:held{job="raftmq"}
          and on (job, instance) (raftmq:node_unsettled{job="raftmq"} or up{job="raftmq"} == 0)
          or raftmq:catch_up_remaining_bytes:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQReplicaBehind
        expr: raftmq:catch_up_remaining_bytes:held{job="raftmq"}
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} still lacks {{ $value | humanize1024 }}B of the log"
          description: Run "raftmq cluster status"; it shows the rate and the time that is left.
          runbook: docs/operations/alerts.md#raftmqreplicabehind

      # Machines and settings

      - record: raftmq:tier_unreadable_objects:held
        expr: >-
          max by (job, broker_group) (raftmq_tier_unreadable_objects{job="raftmq"} > 0)
          or raftmq:tier_unreadable_objects:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQTierObjectsLost
        expr: raftmq:tier_unreadable_objects:held{job="raftmq"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Objects of tiered storage are missing or damaged
          description: >-
            The bucket had the only copy of their messages. Run "raftmq bucket verify"; it names the objects.
          runbook: docs/operations/alerts.md#raftmqtierobjectslost

      # The age is +Inf while the leader knows no point, and for a leader that lacks the others' --bucket.
      - record: raftmq:backup_age_seconds:held
        expr: >-
          max by (job, broker_group) (
            raftmq_backup_age_seconds{job="raftmq"} > raftmq_backup_interval_seconds{job="raftmq"} + 60
          )
          or max by (job, broker_group) (raftmq_backup_interval_seconds{job="raftmq"}) * Inf
          and on (job, broker_group) (
            rocketmq_topic_number{job="raftmq"} unless on (instance) raftmq_backup_age_seconds{job="raftmq"}
          )
          or raftmq:backup_age_seconds:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQBackupLate
        expr: raftmq:backup_age_seconds:held{job="raftmq"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The continuous backup is more than a minute late
          description: >-
            A loss of all nodes would cost everything since the last restore point. Run "raftmq cluster status"; it says why.
          runbook: docs/operations/alerts.md#raftmqbackuplate

      # A stall of some seconds is normal. A new leader counts from 0, so any stall continues a held value.
      - record: raftmq:tier_offload_stalled_seconds:held
        expr: >-
          max by (job, broker_group) (raftmq_tier_offload_stalled_seconds{job="raftmq"} > 30)
          or max by (job, broker_group) (raftmq_tier_offload_stalled_seconds{job="raftmq"} > 0)
          and on (job, broker_group) raftmq:tier_offload_stalled_seconds:held{job="raftmq"}
          or raftmq:tier_offload_stalled_seconds:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQOffloadingStalled
        expr: raftmq:tier_offload_stalled_seconds:held{job="raftmq"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Old segments do not move to the bucket
          description: >-
            The disks fill until sends are refused. Run "raftmq cluster status"; it says why, and how long they last.
          runbook: docs/operations/alerts.md#raftmqoffloadingstalled

      - record: raftmq:tier_failing_reads:held
        expr: >-
          max by (job, broker_group) (raftmq_tier_failing_reads{job="raftmq"} > 0)
          or raftmq:tier_failing_reads:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQTieredReadsFail
        expr: raftmq:tier_failing_reads:held{job="raftmq"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Tiered messages cannot be read
          description: >-
            Their consumers wait. Run "raftmq cluster status"; it names the node, the object and the error.
          runbook: docs/operations/alerts.md#raftmqtieredreadsfail

      - record: raftmq:clock_difference_seconds:held
        expr: >-
          raftmq_clock_difference_seconds{job="raftmq"} > 1
          or raftmq:clock_difference_seconds:held{job="raftmq"}
          and on (job, instance) (raftmq:node_unsettled{job="raftmq"} or up{job="raftmq"} == 0)
      - alert: RaftMQClocksDiffer
        expr: raftmq:clock_difference_seconds:held{job="raftmq"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs by {{ $value | humanizeDuration }} from another node's"
          description: Run "raftmq cluster status"; it says whose clock differs from most others.
          runbook: docs/operations/alerts.md#raftmqclocksdiffer

      # A node refuses connections before it runs out of files, so the limit of connections is usually reached first.
      - record: raftmq:open_files_ratio:held
        expr: >-
          raftmq_client_connections_used_ratio{job="raftmq"} > 0.8
          or process_open_fds{job="raftmq"} / process_max_fds{job="raftmq"} > 0.8
          or raftmq:open_files_ratio:held{job="raftmq"}
          and on (job, instance) (raftmq:node_unsettled{job="raftmq"} or up{job="raftmq"} == 0)
      - alert: RaftMQFewFilesLeft
        expr: raftmq:open_files_ratio:held{job="raftmq"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its connections or open files"
          description: Raise LimitNOFILE, or find the clients that leave connections open.
          runbook: docs/operations/alerts.md#raftmqfewfilesleft

      - record: raftmq:certificate_expiry_timestamp_seconds:held
        expr: >-
          raftmq_tls_certificate_expiry_timestamp_seconds{job="raftmq"} < time() + 30 * 24 * 3600
          or raftmq:certificate_expiry_timestamp_seconds:held{job="raftmq"}
          and on (job, instance) (raftmq:node_unsettled{job="raftmq"} or up{job="raftmq"} == 0)
      - alert: RaftMQCertificateExpiring
        expr: raftmq:certificate_expiry_timestamp_seconds:held{job="raftmq"}
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} is valid only until {{ $value | humanizeTimestamp }}"
          description: After that, clients and other nodes refuse this node. Run "raftmq security renew".
          runbook: docs/operations/alerts.md#raftmqcertificateexpiring

      - record: raftmq:registration_failing:held
        expr: >-
          raftmq_registration_failing{job="raftmq"} > 0
          or raftmq:registration_failing:held{job="raftmq"} and on (job, instance) up{job="raftmq"} == 0
      - alert: RaftMQRegistrationFails
        expr: raftmq:registration_failing:held{job="raftmq"}
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not properly registered with RocketMQ at {{ $labels.name_server }}"
          description: Clients of that name server may not find the moved topics. Run "raftmq cluster status".
          runbook: docs/operations/alerts.md#raftmqregistrationfails

      - record: raftmq:split_topics:held
        expr: >-
          max by (job) (raftmq_registration_split_topics{job="raftmq"}) > 0
          or raftmq:split_topics:held{job="raftmq"}
          and on (job) raftmq:voters{job="raftmq"}
          unless on (job) (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQTopicSplit
        expr: raftmq:split_topics:held{job="raftmq"}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Some clients see only RaftMQ's queues of a topic, or only RocketMQ's queues
          description: They miss messages. Run "raftmq cluster status"; it names the topics and the clients.
          runbook: docs/operations/alerts.md#raftmqtopicsplit

      - record: raftmq:omitted_series:held
        expr: >-
          max by (job, broker_group) (raftmq_metrics_omitted_series{job="raftmq"}) > 0
          or raftmq:omitted_series:held{job="raftmq"}
          and on (job, broker_group) raftmq:voters{job="raftmq"}
          unless on (job, broker_group)
          (raftmq:leader_settled{job="raftmq"} and on (instance) rocketmq_topic_number{job="raftmq"})
      - alert: RaftMQSeriesOmitted
        expr: raftmq:omitted_series:held{job="raftmq"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} series of topics and consumer groups are left out of the metrics"
          description: >-
            Graphs and alerts miss these consumer groups. Raise --metrics-max-series, or delete unused consumer groups.
          runbook: docs/operations/alerts.md#raftmqseriesomitted
