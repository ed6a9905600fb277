# Prometheus alert rules for RaftMQ. They expect the scrape job "raftmq" (docs/monitoring.md has its configuration).
groups:
  - name: raftmq
    rules:
      - alert: RaftMQNoLeader
        expr: sum by (job) (raftmq_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: No node takes writes
          description: Run "raftmq cluster status"; it says which nodes are missing and what to do.

      - alert: RaftMQNodeDown
        expr: up{job="raftmq"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: The cluster serves as long as a majority is there. Start the node again, or replace it.

      - alert: RaftMQOneFailureFromOutage
        expr: sum by (job) (up{job="raftmq"}) - floor(count by (job) (up{job="raftmq"}) / 2) <= 1 and count by (job) (up{job="raftmq"}) > 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: The cluster stops when one more node fails

      - alert: RaftMQConsumerBehind
        expr: max by (consumer_group, topic) (rocketmq_consumer_lag_latency_milliseconds) > 10 * 60 * 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.consumer_group }} is {{ $value | humanize }} ms behind in {{ $labels.topic }}"

      - alert: RaftMQDeadLetters
        expr: sum by (consumer_group) (increase(rocketmq_send_to_dlq_messages_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.consumer_group }} has given up messages"
          description: They are in the topic %DLQ%{{ $labels.consumer_group }}.

      - alert: RaftMQTimersOverdue
        expr: min(raftmq_timer_overdue_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Timer messages are {{ $value | humanizeDuration }} late"
          description: They wait while a disk is full or a message is damaged. The leader's log says why.

      - alert: RaftMQDiskFilling
        expr: raftmq_disk_used_ratio > 0.85
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          description: From 90 % on, messages are refused. Old messages are deleted early before that.

      - alert: RaftMQStoreRefuses
        expr: raftmq_store_running_flags > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The store of {{ $labels.instance }} cannot read or write: its disk is full or fails"

      - alert: RaftMQDamagedData
        expr: raftmq_damaged_ranges > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged data that was not repaired from another node"

      # Only the leader reports it. The range keeps the alert firing while the next leader compares again.
      - alert: RaftMQReplicasDiffer
        expr: max by (job) (max_over_time(raftmq_replicas_differ[2m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "Nodes hold different data; raftmq cluster status says which ones and what to do"

      - alert: RaftMQDataSetAside
        expr: raftmq_data_aside_folders > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has moved damaged or different data to aside/; examine it, then delete it"

      - alert: RaftMQReplicaBehind
        expr: raftmq_catch_up_remaining_bytes > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} still lacks {{ $value | humanize1024 }}B of the log"

      - alert: RaftMQSlowSends
        expr: histogram_quantile(0.99, sum by (job, le) (rate(raftmq_send_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 1 % of the sends take longer than {{ $value | humanizeDuration }}

      - alert: RaftMQClocksDiffer
        expr: raftmq_clock_difference_seconds > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs by {{ $value | humanizeDuration }} from another node's"

      - alert: RaftMQFewFilesLeft
        expr: process_open_fds{job="raftmq"} / process_max_fds{job="raftmq"} > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its open files: raise LimitNOFILE"
