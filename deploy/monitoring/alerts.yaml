# Prometheus alerts for Quorate. See docs/operating/monitoring.md.
#
# critical: people cannot buy, or soon will not. warning: sales go on, with less margin.

groups:
  - name: quorate-sales
    rules:
      # The second condition keeps one failover on a quiet night from firing.
      - alert: QuorateSalesFailing
        expr: |
          sum by (cluster) (rate(quorate_gateway_sales_total{result=~"failed|unknown"}[2m]))
            / sum by (cluster) (rate(quorate_gateway_sales_total[2m])) > 0.05
          and sum by (cluster) (rate(quorate_gateway_sales_total{result=~"failed|unknown"}[2m])) > 0.1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value | humanizePercentage }} of the attempts to sell fail.'
          runbook: docs/operating/runbooks.md#quoratesalesfailing

      - alert: QuorateSalesRejected
        expr: |
          sum by (cluster) (rate(quorate_gateway_sales_total{result="rejected"}[2m]))
            / sum by (cluster) (rate(quorate_gateway_sales_total[2m])) > 0.05
          or sum by (cluster) (rate(quorate_gateway_call_errors_total{method="Ration/Check", reason="OVERLOADED"}[2m]))
            / sum by (cluster) (rate(quorate_gateway_calls_total{method="Ration/Check"}[2m])) > 0.05
          or sum by (cluster) (rate(quorate_gateway_pauses_total[2m]))
            / sum by (cluster) (rate(quorate_gateway_sales_total[2m])) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanizePercentage }} of the checks or of the attempts to sell are rejected as overload, or pause their terminal.'
          runbook: docs/operating/runbooks.md#quoratesalesrejected

      - alert: QuorateSalesSlow
        expr: |
          histogram_quantile(0.99, sum by (cluster, le) (
            rate(quorate_gateway_call_duration_seconds_bucket{method="Ration/Record", site_type!="none"}[5m])
          )) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'One sale in a hundred takes more than {{ $value | humanizeDuration }}.'
          runbook: docs/operating/runbooks.md#quoratesalesslow

      # One long block is a pause of the machine, and is over.
      - alert: QuorateWorkersBlocked
        expr: |
          sum by (instance) (
            increase(quorate_gateway_workers_blocked_seconds_count[10m]) or increase(quorate_node_workers_blocked_seconds_count[10m])
          )
          - sum by (instance) (
            increase(quorate_gateway_workers_blocked_seconds_bucket{le="0.25"}[10m])
            or increase(quorate_node_workers_blocked_seconds_bucket{le="0.25"}[10m])
          ) >= 5
          or max by (instance) (quorate_gateway_workers_blocked_now_seconds or quorate_node_workers_blocked_now_seconds) > 10
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The worker threads of {{ $labels.instance }} are blocked again and again, or have stopped. Sales wait for them.'
          runbook: docs/operating/runbooks.md#quorateworkersblocked

      - alert: QuorateSlipsUndecided
        expr: sum by (cluster) (rate(quorate_gateway_slips_total{outcome="NOT_DECIDED"}[30m])) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'Terminals keep uploading paper sales that are not decided.'
          runbook: docs/operating/runbooks.md#quorateslipsundecided

      - alert: QuorateStockDelayed
        expr: max by (cluster) (quorate_node_outbox_oldest_milliseconds) / 1000 > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'A sale has not reached the stock of its site for {{ $value | humanizeDuration }}.'
          runbook: docs/operating/runbooks.md#quoratestockdelayed

      - alert: QuoratePublicDataStale
        expr: quorate_gateway_public_data_age_seconds > 60 or quorate_gateway_public_data_complete == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The stock that {{ $labels.instance }} shows to the public is old or incomplete.'
          runbook: docs/operating/runbooks.md#quoratepublicdatastale

  - name: quorate-shards
    rules:
      # Counted from the total, because a shard whose nodes are all down has no series.
      - alert: QuorateShardWithoutLeader
        expr: |
          max by (cluster) (quorate_node_shards)
            - on (cluster) (
              sum by (cluster) (max by (cluster, shard) (quorate_node_shard_has_leader))
              or 0 * max by (cluster) (quorate_node_shards)
            ) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Shards without a leader or a majority: {{ $value }}.'
          runbook: docs/operating/runbooks.md#quorateshardwithoutleader

      - alert: QuorateReplicasMissing
        expr: count by (cluster) (max by (cluster, shard) (quorate_node_shard_replicas_missing) > 0)
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: 'Shards that lack a working replica: {{ $value }}.'
          runbook: docs/operating/runbooks.md#quoratereplicasmissing

      - alert: QuorateReplicaLagging
        expr: max by (cluster, shard) (quorate_node_shard_lag_entries) > 1000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'A replica of shard {{ $labels.shard }} is {{ $value }} log entries behind.'
          runbook: docs/operating/runbooks.md#quoratereplicalagging

      - alert: QuorateReplicaClosed
        expr: quorate_node_replicas_closed > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'A replica on {{ $labels.instance }} has stopped at a log entry that it cannot apply.'
          runbook: docs/operating/runbooks.md#quoratereplicaclosed

      # Only leaders count, so the sum is 0 for a moment when a shard changes its leader.
      - alert: QuorateRecordsSetAside
        expr: sum by (cluster) (max_over_time(quorate_node_records_set_aside[2m])) > 0
        labels:
          severity: warning
        annotations:
          summary: 'Records of holders contradict themselves and are set aside. These holders cannot buy.'
          runbook: docs/operating/runbooks.md#quoraterecordssetaside

      # Several nodes keep the same sales, and a node that restarts reports none for a moment.
      - alert: QuorateSalesKept
        expr: max by (cluster) (max_over_time(quorate_node_kept_sales[2m])) > 0
        labels:
          severity: warning
        annotations:
          summary: 'Replicas that a repair gave up had sales that the ledger lacks. Their holders can buy twice until they are recorded.'
          runbook: docs/operating/runbooks.md#quoratesaleskept

      # Only the leader of the system shard reports it, so it is missing during an election. The wait lets a balance work.
      - alert: QuorateShardsMisplaced
        expr: max by (cluster) (max_over_time(quorate_node_shards_misplaced[2m])) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'Shards have another number of replicas than the placement goal, or would stop with one zone.'
          runbook: docs/operating/runbooks.md#quorateshardsmisplaced

      # A rolling restart changes the leader of each shard about three times.
      - alert: QuorateFrequentElections
        expr: |
          sum by (cluster) (increase(quorate_node_elections_won_total[15m]))
            / max by (cluster) (quorate_node_shards) > 6
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'On average, each shard has changed its leader {{ $value | printf "%.0f" }} times in 15 minutes.'
          runbook: docs/operating/runbooks.md#quoratefrequentelections

      - alert: QuorateOperationStalled
        expr: |
          min by (cluster) (quorate_node_operations_running) > 0
          and max by (cluster) (changes(quorate_node_operation_steps_left[5m])) == 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'An operation has made no progress for an hour.'
          runbook: docs/operating/runbooks.md#quorateoperationstalled

  - name: quorate-nodes
    rules:
      - alert: QuorateNodeDown
        expr: up{job="quorate-node"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'Prometheus does not reach the node {{ $labels.instance }}.'
          runbook: docs/operating/runbooks.md#quoratenodedown

      - alert: QuorateNodeUnresponsive
        expr: max by (cluster, node) (quorate_node_member_unresponsive) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'Node {{ $labels.node }} does not answer the other nodes.'
          runbook: docs/operating/runbooks.md#quoratenodeunresponsive

      # A peer that no node reaches has the alerts above.
      - alert: QuorateLinkDown
        expr: quorate_node_link_up == 0 and on (cluster, peer) quorate_node_link_up == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} does not reach node {{ $labels.peer }}, which other nodes reach.'
          runbook: docs/operating/runbooks.md#quoratelinkdown

      - alert: QuorateLinkSlow
        expr: quorate_node_link_round_trip_seconds >= 0.4
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'A round trip from {{ $labels.instance }} to node {{ $labels.peer }} takes {{ $value | humanizeDuration }}.'
          runbook: docs/operating/runbooks.md#quoratelinkslow

      - alert: QuorateNodeAddressWrong
        expr: quorate_node_address_wrong == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'Other nodes do not find {{ $labels.instance }} at the address that it advertises.'
          runbook: docs/operating/runbooks.md#quoratenodeaddresswrong

      # It does not wait: the sooner the volume is back, the less has to be copied.
      - alert: QuorateNodeDiskReplaced
        expr: quorate_node_disk_replaced == 1 and quorate_node_uptime_seconds < 3600
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has started with an empty data directory. Is its volume mounted?'
          runbook: docs/operating/runbooks.md#quoratenodediskreplaced

      - alert: QuorateClockWrong
        expr: abs(quorate_node_clock_ahead_milliseconds) > 1000 or quorate_node_clock_wrong == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The clock of {{ $labels.instance }} differs from those of the other nodes.'
          runbook: docs/operating/runbooks.md#quorateclockwrong

  - name: quorate-disks
    rules:
      - alert: QuorateDiskHangs
        expr: quorate_node_disk_hangs == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The disk of {{ $labels.instance }} hangs. Stop no other node.'
          runbook: docs/operating/runbooks.md#quoratediskhangs

      - alert: QuorateDiskNearlyFull
        expr: quorate_node_disk_full == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The disk of {{ $labels.instance }} is nearly full. The node stops when nothing is left.'
          runbook: docs/operating/runbooks.md#quoratedisknearlyfull

      - alert: QuorateDiskFillingUp
        expr: |
          quorate_node_disk_free_bytes < 0.15 * quorate_node_disk_capacity_bytes
          or (
            quorate_node_disk_free_bytes < 0.4 * quorate_node_disk_capacity_bytes
            and predict_linear(quorate_node_disk_free_bytes[6h], 2 * 86400) < quorate_node_disk_reserve_bytes
          )
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'The disk of {{ $labels.instance }} is filling up: {{ $value | humanize1024 }}B are free.'
          runbook: docs/operating/runbooks.md#quoratediskfillingup

      - alert: QuorateDiskSlow
        expr: histogram_quantile(0.99, rate(quorate_node_log_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'One sync in a hundred on {{ $labels.instance }} takes more than {{ $value | humanizeDuration }}.'
          runbook: docs/operating/runbooks.md#quoratediskslow

      - alert: QuorateWritesStalled
        expr: quorate_node_rocksdb_writes_stalled == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'RocksDB on {{ $labels.instance }} delays writes to the database {{ $labels.database }}.'
          runbook: docs/operating/runbooks.md#quoratewritesstalled

  - name: quorate-gateways
    rules:
      - alert: QuorateGatewayDown
        expr: up{job="quorate-gateway"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'Prometheus does not reach the gateway {{ $labels.instance }}.'
          runbook: docs/operating/runbooks.md#quorategatewaydown

      # Without a gateway, no failed sale is counted.
      - alert: QuorateNoGateway
        expr: max by (cluster) (quorate_node_gateways) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'No gateway for terminals reaches any node, so nobody can buy.'
          runbook: docs/operating/runbooks.md#quoratenogateway

      - alert: QuorateGatewayCannotSell
        expr: quorate_gateway_ready == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The gateway {{ $labels.instance }} is not ready.'
          runbook: docs/operating/runbooks.md#quorategatewaycannotsell

      - alert: QuorateConnectionsRefused
        expr: rate(quorate_gateway_connections_refused_total[1m]) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'The gateway {{ $labels.instance }} refuses connections, so some counters sell unchecked.'
          runbook: docs/operating/runbooks.md#quorateconnectionsrefused

      - alert: QuorateGatewayLostShards
        expr: quorate_gateway_shards_unreachable > 0 and quorate_gateway_ready == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'Shards whose leader the gateway {{ $labels.instance }} does not reach: {{ $value }}.'
          runbook: docs/operating/runbooks.md#quorategatewaylostshards

      # A gateway that reaches nothing and a node that answers nobody have their own alerts.
      - alert: QuorateGatewayLostNode
        expr: |
          (quorate_gateway_node_connected == 0 and on (cluster, instance) quorate_gateway_ready == 1)
          unless on (cluster, node) quorate_node_member_unresponsive == 1
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: 'The gateway {{ $labels.instance }} does not reach node {{ $labels.node }}.'
          runbook: docs/operating/runbooks.md#quorategatewaylostnode

  - name: quorate-archive
    rules:
      - alert: QuorateArchiverDown
        expr: up{job="quorate-archiver"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'Prometheus does not reach the archiver {{ $labels.instance }}.'
          runbook: docs/operating/runbooks.md#quoratearchiverdown

      # Kubernetes has no target for a pod that is Pending or deleted, so no `up` is 0. A cluster needs an archiver if it had one
      # in the last two days, or if another rule records `quorate:archiver_expected` for it, as the chart's does.
      - alert: QuorateArchiverMissing
        expr: |
          (
            group by (cluster) (last_over_time(up{job="quorate-archiver"}[2d]) or quorate:archiver_expected)
            and on (cluster) up{job="quorate-node"}
          )
          unless on (cluster) up{job="quorate-archiver"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Prometheus has no target for the archiver of {{ $labels.cluster }}.'
          runbook: docs/operating/runbooks.md#quoratearchivermissing

      # The gateways know this also if Prometheus has never seen the archiver. A first base backup may take longer than this.
      - alert: QuorateArchiveNotRestorable
        expr: max by (cluster) (quorate_gateway_archive_restorable or quorate_archive_restorable) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The present state of {{ $labels.cluster }} could not be restored from its archive.'
          runbook: docs/operating/runbooks.md#quoratearchivenotrestorable

      # Normally it is below 10 s. The limit leaves room for an election or a short outage of the store.
      - alert: QuorateArchiveLagging
        expr: quorate_archive_lag_seconds > 60
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'The archive is {{ $value | humanizeDuration }} behind: a disaster would lose those sales.'
          runbook: docs/operating/runbooks.md#quoratearchivelagging

      # A new pod finds its gap before the first scrape, so its series begins above 0 and never increases.
      - alert: QuorateArchiveGap
        expr: |
          increase(quorate_archive_gaps_total[1h]) > 0
          or (quorate_archive_gaps_total > 0 unless last_over_time(quorate_archive_gaps_total[1d] offset 1h))
        labels:
          severity: warning
        annotations:
          summary: 'The archived log has a gap: no instant between it and the next base backup can be restored.'
          runbook: docs/operating/runbooks.md#quoratearchivegap

      # For a base every 24 hours that takes up to 12. Change the limit with `base_every_hours`.
      - alert: QuorateArchiveBaseTooOld
        expr: quorate_archive_base_age_seconds > 36 * 3600
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'The newest base backup is {{ $value | humanizeDuration }} old.'
          runbook: docs/operating/runbooks.md#quoratearchivebasetooold

      # A prune that has failed is repeated every 15 minutes.
      - alert: QuorateArchiveNotPruned
        expr: quorate_archive_not_pruned == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'The archive of {{ $labels.cluster }} keeps purchases that the cluster has erased.'
          runbook: docs/operating/runbooks.md#quoratearchivenotpruned

  - name: quorate-upkeep
    rules:
      # For daily backups. Lower the limit if you make them more often.
      - alert: QuorateBackupTooOld
        expr: time() - max by (cluster) (quorate_gateway_last_backup_timestamp_seconds) > 26 * 3600
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'No backup has been completed for more than 26 hours.'
          runbook: docs/operating/runbooks.md#quoratebackuptooold

      - alert: QuorateCertificateExpiresSoon
        expr: |
          min by (cluster, job, instance) (
            {__name__=~"quorate_(node|gateway|archive)_(certificate|authority)_expiry_timestamp_seconds"}
          ) - time() < 30 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The certificate of {{ $labels.instance }}, or its authority, expires in {{ $value | humanizeDuration }}.'
          runbook: docs/operating/runbooks.md#quoratecertificateexpiressoon

      - alert: QuorateKeyFilesRefused
        expr: |
          quorate_node_certificate_files_refused == 1
          or quorate_gateway_certificate_files_refused == 1
          or quorate_gateway_key_files_refused == 1
          or quorate_archive_certificate_files_refused == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot use its changed certificates or keys, and would not start with them.'
          runbook: docs/operating/runbooks.md#quoratekeyfilesrefused

      - alert: QuorateLogLinesDropped
        expr: |
          increase(quorate_node_log_lines_dropped_total[5m]) > 0
          or increase(quorate_gateway_log_lines_dropped_total[5m]) > 0
          or increase(quorate_archive_log_lines_dropped_total[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} drops lines of its log.'
          runbook: docs/operating/runbooks.md#quorateloglinesdropped

      # Most other alerts are silent without data.
      - alert: QuorateNothingScraped
        expr: absent(up{job="quorate-node"}) or absent(up{job="quorate-gateway"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'Prometheus has no target in the job {{ $labels.job }}.'
          runbook: docs/operating/runbooks.md#quoratenothingscraped
