# Unit tests of the alerts, for `promtool test rules`. Each has series that must fire and series that must not, and looks at
# one time at which the alert fires and one at which it does not. A series has one value a minute.

rule_files:
  - ../../../deploy/monitoring/alerts.yaml

tests:
  - name: many failed sales fire, and a few on a quiet night do not
    interval: 1m
    input_series:
      - {series: 'quorate_gateway_sales_total{cluster="a", result="decided"}', values: 0+600x9}
      - {series: 'quorate_gateway_sales_total{cluster="b", result="decided"}', values: 0+10x9}
      - {series: 'quorate_gateway_sales_total{cluster="a", result="failed"}', values: 0+60x9}
      - {series: 'quorate_gateway_sales_total{cluster="b", result="failed"}', values: 0+3x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateSalesFailing", alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateSalesFailing", alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: a tenth of rejected sales or checks fires, and a hundredth does not
    interval: 1m
    input_series:
      - {series: 'quorate_gateway_sales_total{cluster="a", result="decided"}', values: 0+900x9}
      - {series: 'quorate_gateway_sales_total{cluster="b", result="decided"}', values: 0+990x9}
      - {series: 'quorate_gateway_sales_total{cluster="a", result="rejected"}', values: 0+100x9}
      - {series: 'quorate_gateway_sales_total{cluster="b", result="rejected"}', values: 0+10x9}
      - {series: 'quorate_gateway_calls_total{cluster="c", method="Ration/Check"}', values: 0+1000x9}
      - {series: 'quorate_gateway_call_errors_total{cluster="c", method="Ration/Check", reason="OVERLOADED"}', values: 0+100x9}
      - {series: 'quorate_gateway_sales_total{cluster="d", result="decided"}', values: 0+1000x9}
      - {series: 'quorate_gateway_pauses_total{cluster="d"}', values: 0+100x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateSalesRejected", alertstate="firing"}
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateSalesRejected", alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}
          - {labels: '{cluster="c"}', value: 1}
          - {labels: '{cluster="d"}', value: 1}

  - name: slow sales fire
    interval: 1m
    input_series:
      - {series: 'quorate_gateway_call_duration_seconds_bucket{cluster="a", method="Ration/Record", site_type="01", le="1.0"}', values: 0+90x20}
      - {series: 'quorate_gateway_call_duration_seconds_bucket{cluster="a", method="Ration/Record", site_type="01", le="2.5"}', values: 0+100x20}
      - {series: 'quorate_gateway_call_duration_seconds_bucket{cluster="a", method="Ration/Record", site_type="01", le="+Inf"}', values: 0+100x20}
      - {series: 'quorate_gateway_call_duration_seconds_bucket{cluster="b", method="Ration/Record", site_type="01", le="1.0"}', values: 0+100x20}
      - {series: 'quorate_gateway_call_duration_seconds_bucket{cluster="b", method="Ration/Record", site_type="01", le="2.5"}', values: 0+100x20}
      - {series: 'quorate_gateway_call_duration_seconds_bucket{cluster="b", method="Ration/Record", site_type="01", le="+Inf"}', values: 0+100x20}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateSalesSlow", alertstate="firing"}
        eval_time: 9m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateSalesSlow", alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: slips that stay undecided fire, and one such upload does not
    interval: 1m
    input_series:
      - {series: 'quorate_gateway_slips_total{cluster="a", outcome="NOT_DECIDED"}', values: 0+1x40}
      - {series: 'quorate_gateway_slips_total{cluster="b", outcome="NOT_DECIDED"}', values: 0 5x39}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateSlipsUndecided", alertstate="firing"}
        eval_time: 29m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateSlipsUndecided", alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: an old row of the outbox fires
    interval: 1m
    input_series:
      - {series: 'quorate_node_outbox_oldest_milliseconds{cluster="a"}', values: 61000x9}
      - {series: 'quorate_node_outbox_oldest_milliseconds{cluster="b"}', values: 900x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateStockDelayed", alertstate="firing"}
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateStockDelayed", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: old or incomplete public data fires
    interval: 1m
    input_series:
      - {series: 'quorate_gateway_public_data_age_seconds{instance="a"}', values: 61x9}
      - {series: 'quorate_gateway_public_data_age_seconds{instance="b"}', values: 1x9}
      - {series: 'quorate_gateway_public_data_complete{instance="c"}', values: 0x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuoratePublicDataStale", alertstate="firing"}
        eval_time: 4m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuoratePublicDataStale", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
          - {labels: '{instance="c"}', value: 1}

  - name: a shard fires if none of its replicas sees a leader, or none is scraped
    interval: 1m
    input_series:
      - {series: 'quorate_node_shards{cluster="a"}', values: 2x9}
      - {series: 'quorate_node_shards{cluster="b"}', values: 2x9}
      - {series: 'quorate_node_shards{cluster="c"}', values: 2x9}
      - {series: 'quorate_node_shards{cluster="d"}', values: 2x9}
      - {series: 'quorate_node_shard_has_leader{cluster="a", instance="1", shard="0"}', values: 1x9}
      - {series: 'quorate_node_shard_has_leader{cluster="a", instance="1", shard="1"}', values: 0x9}
      - {series: 'quorate_node_shard_has_leader{cluster="b", instance="1", shard="0"}', values: 1x9}
      - {series: 'quorate_node_shard_has_leader{cluster="b", instance="1", shard="1"}', values: 0x9}
      - {series: 'quorate_node_shard_has_leader{cluster="b", instance="2", shard="1"}', values: 1x9}
      - {series: 'quorate_node_shard_has_leader{cluster="c", instance="1", shard="0"}', values: 1x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateShardWithoutLeader", alertstate="firing"}
        eval_time: 0m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateShardWithoutLeader", alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}
          - {labels: '{cluster="c"}', value: 1}
          - {labels: '{cluster="d"}', value: 1}

  - name: a missing replica fires, and a restart does not
    interval: 1m
    input_series:
      - {series: 'quorate_node_shard_replicas_missing{cluster="a", shard="1"}', values: 1x9}
      - {series: 'quorate_node_shard_replicas_missing{cluster="b", shard="1"}', values: 0 0 1 1 0x5}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateReplicasMissing", alertstate="firing"}
        eval_time: 2m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateReplicasMissing", alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: a lagging replica fires
    interval: 1m
    input_series:
      - {series: 'quorate_node_shard_lag_entries{cluster="a", shard="1"}', values: 1001x10}
      - {series: 'quorate_node_shard_lag_entries{cluster="b", shard="1"}', values: 20x10}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateReplicaLagging", alertstate="firing"}
        eval_time: 9m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateReplicaLagging", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: a closed replica fires
    interval: 1m
    input_series:
      - {series: 'quorate_node_replicas_closed{instance="a"}', values: 1x9}
      - {series: 'quorate_node_replicas_closed{instance="b"}', values: 0x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateReplicaClosed", alertstate="firing"}
        eval_time: 0m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateReplicaClosed", alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}

  - name: a record that is set aside fires through a change of leader, until it is rebuilt
    interval: 1m
    input_series:
      - {series: 'quorate_node_records_set_aside{cluster="a", instance="1"}', values: 0 1 1 0x9}
      - {series: 'quorate_node_records_set_aside{cluster="a", instance="2"}', values: 0 0 0 0 1 1 0x6}
      - {series: 'quorate_node_records_set_aside{cluster="b", instance="3"}', values: 0x12}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateRecordsSetAside", alertstate="firing"}
        eval_time: 0m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateRecordsSetAside", alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}
      - expr: ALERTS{alertname="QuorateRecordsSetAside", alertstate="firing"}
        eval_time: 9m
        exp_samples: []

  - name: kept sales fire once for a cluster, through a restart, until they are recorded
    interval: 1m
    input_series:
      - {series: 'quorate_node_kept_sales{cluster="a", instance="1"}', values: 0 7 7 0 7 0x7}
      - {series: 'quorate_node_kept_sales{cluster="a", instance="2"}', values: 0 7 7 0 7 0x7}
      - {series: 'quorate_node_kept_sales{cluster="b", instance="3"}', values: 0x12}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateSalesKept", alertstate="firing"}
        eval_time: 0m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateSalesKept", alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}
      - expr: ALERTS{alertname="QuorateSalesKept", alertstate="firing"}
        eval_time: 9m
        exp_samples: []

  - name: misplaced shards fire across a change of the leader, and a short balance does not
    interval: 1m
    input_series:
      - {series: 'quorate_node_shards_misplaced{cluster="a", instance="1"}', values: 4x15 stale}
      - {series: 'quorate_node_shards_misplaced{cluster="a", instance="2"}', values: _x16 4x24}
      - {series: 'quorate_node_shards_misplaced{cluster="b", instance="3"}', values: 9x20 0x20}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="QuorateShardsMisplaced", alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: lasting elections fire, and a rolling restart does not
    interval: 1m
    input_series:
      - {series: 'quorate_node_shards{cluster="a"}', values: 10x30}
      - {series: 'quorate_node_shards{cluster="b"}', values: 10x30}
      - {series: 'quorate_node_elections_won_total{cluster="a"}', values: 0+10x30}
      - {series: 'quorate_node_elections_won_total{cluster="b"}', values: 0+10x3 30x26}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateFrequentElections", alertstate="firing"}
        eval_time: 10m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateFrequentElections", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: an operation without progress fires
    interval: 1m
    input_series:
      - {series: 'quorate_node_operations_running{cluster="a"}', values: 1x70}
      - {series: 'quorate_node_operations_running{cluster="b"}', values: 1x70}
      - {series: 'quorate_node_operation_steps_left{cluster="a"}', values: 5x70}
      - {series: 'quorate_node_operation_steps_left{cluster="b"}', values: 5x30 4x39}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateOperationStalled", alertstate="firing"}
        eval_time: 59m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateOperationStalled", alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: a node that is down fires, and a restart does not
    interval: 1m
    input_series:
      - {series: 'up{instance="a", job="quorate-node"}', values: 0x9}
      - {series: 'up{instance="b", job="quorate-node"}', values: 1 0 0 1x6}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateNodeDown", alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateNodeDown", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}

  - name: an unresponsive node fires, also across a change of the system shard's leader
    interval: 1m
    input_series:
      - {series: 'quorate_node_member_unresponsive{instance="a", node="3"}', values: 1 stale}
      - {series: 'quorate_node_member_unresponsive{instance="b", node="3"}', values: _ 1x8}
      - {series: 'quorate_node_member_unresponsive{instance="b", node="1"}', values: _ 0x8}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateNodeUnresponsive", alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: count by (node) (ALERTS{alertname="QuorateNodeUnresponsive", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{node="3"}', value: 1}

  - name: a link that is down fires, and the links to a dead node do not
    interval: 1m
    input_series:
      - {series: 'quorate_node_link_up{instance="a", peer="3"}', values: 1x9}
      - {series: 'quorate_node_link_up{instance="b", peer="3"}', values: 0x9}
      - {series: 'quorate_node_link_up{instance="a", peer="4"}', values: 0x9}
      - {series: 'quorate_node_link_up{instance="b", peer="4"}', values: 0x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateLinkDown", alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: count by (instance, peer) (ALERTS{alertname="QuorateLinkDown", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{instance="b", peer="3"}', value: 1}

  - name: a slow link fires, and a distant zone does not
    interval: 1m
    input_series:
      - {series: 'quorate_node_link_round_trip_seconds{instance="a", peer="2"}', values: 0.3x15}
      - {series: 'quorate_node_link_round_trip_seconds{instance="a", peer="3"}', values: 0.49x15}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateLinkSlow", alertstate="firing"}
        eval_time: 9m
        exp_samples: []
      - expr: count by (peer) (ALERTS{alertname="QuorateLinkSlow", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{peer="3"}', value: 1}

  - name: a wrong address fires
    interval: 1m
    input_series:
      - {series: 'quorate_node_address_wrong{instance="a"}', values: 1x9}
      - {series: 'quorate_node_address_wrong{instance="b"}', values: 0x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateNodeAddressWrong", alertstate="firing"}
        eval_time: 0m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateNodeAddressWrong", alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}

  - name: a replaced disk fires for an hour
    interval: 1m
    input_series:
      - {series: 'quorate_node_disk_replaced{instance="a"}', values: 1x70}
      - {series: 'quorate_node_disk_replaced{instance="b"}', values: 0x70}
      - {series: 'quorate_node_uptime_seconds{instance="a"}', values: 0+60x70}
      - {series: 'quorate_node_uptime_seconds{instance="b"}', values: 0+60x70}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateNodeDiskReplaced", alertstate="firing"}
        eval_time: 61m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateNodeDiskReplaced", alertstate="firing"})
        eval_time: 0m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}

  - name: a clock that is behind fires
    interval: 1m
    input_series:
      - {series: 'quorate_node_clock_ahead_milliseconds{instance="a"}', values: -1500x9}
      - {series: 'quorate_node_clock_ahead_milliseconds{instance="b"}', values: 20x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateClockWrong", alertstate="firing"}
        eval_time: 4m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateClockWrong", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}

  - name: a hung disk fires
    interval: 1m
    input_series:
      - {series: 'quorate_node_disk_hangs{instance="a"}', values: 1x9}
      - {series: 'quorate_node_disk_hangs{instance="b"}', values: 0 1 0x7}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateDiskHangs", alertstate="firing"}
        eval_time: 0m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateDiskHangs", alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}

  - name: a nearly full disk fires
    interval: 1m
    input_series:
      - {series: 'quorate_node_disk_full{instance="a"}', values: 1x9}
      - {series: 'quorate_node_disk_full{instance="b"}', values: 0x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateDiskNearlyFull", alertstate="firing"}
        eval_time: 0m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateDiskNearlyFull", alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}

  - name: a disk that fills up or has little left fires, and a steady one does not
    interval: 1m
    input_series:
      - {series: 'quorate_node_disk_free_bytes{instance="a"}', values: 3900-2x40}
      - {series: 'quorate_node_disk_capacity_bytes{instance="a"}', values: 10000x40}
      - {series: 'quorate_node_disk_reserve_bytes{instance="a"}', values: 500x40}
      - {series: 'quorate_node_disk_free_bytes{instance="b"}', values: 3000x40}
      - {series: 'quorate_node_disk_capacity_bytes{instance="b"}', values: 10000x40}
      - {series: 'quorate_node_disk_reserve_bytes{instance="b"}', values: 500x40}
      - {series: 'quorate_node_disk_free_bytes{instance="c"}', values: 1400x40}
      - {series: 'quorate_node_disk_capacity_bytes{instance="c"}', values: 10000x40}
      - {series: 'quorate_node_disk_reserve_bytes{instance="c"}', values: 500x40}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateDiskFillingUp", alertstate="firing"}
        eval_time: 29m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateDiskFillingUp", alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
          - {labels: '{instance="c"}', value: 1}

  - name: slow syncs fire
    interval: 1m
    input_series:
      - {series: 'quorate_node_log_sync_duration_seconds_bucket{instance="a", le="0.25"}', values: 0+90x20}
      - {series: 'quorate_node_log_sync_duration_seconds_bucket{instance="a", le="2.5"}', values: 0+100x20}
      - {series: 'quorate_node_log_sync_duration_seconds_bucket{instance="a", le="+Inf"}', values: 0+100x20}
      - {series: 'quorate_node_log_sync_duration_seconds_bucket{instance="b", le="0.25"}', values: 0+100x20}
      - {series: 'quorate_node_log_sync_duration_seconds_bucket{instance="b", le="2.5"}', values: 0+100x20}
      - {series: 'quorate_node_log_sync_duration_seconds_bucket{instance="b", le="+Inf"}', values: 0+100x20}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateDiskSlow", alertstate="firing"}
        eval_time: 9m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateDiskSlow", alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}

  - name: repeated long blocks and a lasting one fire; short ones and a single pause do not
    interval: 1m
    input_series:
      - {series: 'quorate_gateway_workers_blocked_seconds_count{instance="repeated"}', values: 0+9x20}
      - {series: 'quorate_gateway_workers_blocked_seconds_bucket{instance="repeated", le="0.25"}', values: 0+8x20}
      - {series: 'quorate_node_workers_blocked_seconds_count{instance="short"}', values: 0+9x20}
      - {series: 'quorate_node_workers_blocked_seconds_bucket{instance="short", le="0.25"}', values: 0+9x20}
      - {series: 'quorate_node_workers_blocked_seconds_count{instance="pause"}', values: 0x5 1x15}
      - {series: 'quorate_node_workers_blocked_seconds_bucket{instance="pause", le="0.25"}', values: 0x20}
      - {series: 'quorate_node_workers_blocked_now_seconds{instance="lasting"}', values: 0+60x20}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="QuorateWorkersBlocked", alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{instance="repeated"}', value: 1}
          - {labels: '{instance="lasting"}', value: 1}

  - name: stalled writes fire
    interval: 1m
    input_series:
      - {series: 'quorate_node_rocksdb_writes_stalled{instance="a", database="state"}', values: 1x9}
      - {series: 'quorate_node_rocksdb_writes_stalled{instance="b", database="state"}', values: 0x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateWritesStalled", alertstate="firing"}
        eval_time: 4m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateWritesStalled", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}

  - name: a gateway that is down fires
    interval: 1m
    input_series:
      - {series: 'up{instance="a", job="quorate-gateway"}', values: 0x9}
      - {series: 'up{instance="b", job="quorate-gateway"}', values: 1x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateGatewayDown", alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateGatewayDown", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}

  - name: a cluster that no gateway reaches fires, and one such node does not
    interval: 1m
    input_series:
      - {series: 'quorate_node_gateways{cluster="a", instance="1"}', values: 0x9}
      - {series: 'quorate_node_gateways{cluster="b", instance="1"}', values: 0x9}
      - {series: 'quorate_node_gateways{cluster="a", instance="2"}', values: 0x9}
      - {series: 'quorate_node_gateways{cluster="b", instance="2"}', values: 2x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateNoGateway", alertstate="firing"}
        eval_time: 0m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateNoGateway", alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: a gateway that is not ready fires
    interval: 1m
    input_series:
      - {series: 'quorate_gateway_ready{instance="a"}', values: 0x9}
      - {series: 'quorate_gateway_ready{instance="b"}', values: 1x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateGatewayCannotSell", alertstate="firing"}
        eval_time: 0m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateGatewayCannotSell", alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}

  - name: refused connections fire while they go on
    interval: 15s
    input_series:
      - {series: 'quorate_gateway_connections_refused_total{instance="a"}', values: 0+5x20}
      - {series: 'quorate_gateway_connections_refused_total{instance="b"}', values: 0 5x19}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateConnectionsRefused", alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateConnectionsRefused", alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}

  - name: unreachable shards fire while the gateway is ready
    interval: 1m
    input_series:
      - {series: 'quorate_gateway_shards_unreachable{instance="a"}', values: 2x9}
      - {series: 'quorate_gateway_shards_unreachable{instance="b"}', values: 8x9}
      - {series: 'quorate_gateway_ready{instance="a"}', values: 1x9}
      - {series: 'quorate_gateway_ready{instance="b"}', values: 0x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateGatewayLostShards", alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateGatewayLostShards", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}

  - name: an unreachable node fires unless it or the gateway has its own alert
    interval: 1m
    input_series:
      - {series: 'quorate_gateway_node_connected{instance="a", node="1"}', values: 0x9}
      - {series: 'quorate_gateway_node_connected{instance="b", node="1"}', values: 0x9}
      - {series: 'quorate_gateway_node_connected{instance="a", node="2"}', values: 0x9}
      - {series: 'quorate_node_member_unresponsive{node="2"}', values: 1x9}
      - {series: 'quorate_gateway_ready{instance="a"}', values: 1x9}
      - {series: 'quorate_gateway_ready{instance="b"}', values: 0x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateGatewayLostNode", alertstate="firing"}
        eval_time: 2m
        exp_samples: []
      - expr: count by (instance, node) (ALERTS{alertname="QuorateGatewayLostNode", alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{instance="a", node="1"}', value: 1}

  - name: an archiver that stays down fires, and one that restarts does not
    interval: 1m
    input_series:
      - {series: 'up{cluster="a", job="quorate-archiver"}', values: 0x5}
      - {series: 'up{cluster="b", job="quorate-archiver"}', values: 0 1x4}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateArchiverDown", alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateArchiverDown", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: an archiver that is gone or never came fires; one that is replaced, not wanted or gone with its cluster does not
    interval: 1m
    input_series:
      - {series: 'up{cluster="gone", job="quorate-node"}', values: 1x20}
      - {series: 'up{cluster="gone", job="quorate-archiver", instance="1"}', values: 1x4 stale}
      - {series: 'up{cluster="pending", job="quorate-node"}', values: _x5 1x15}
      - {series: 'quorate:archiver_expected{cluster="pending"}', values: 1x20}
      - {series: 'up{cluster="replaced", job="quorate-node"}', values: 1x20}
      - {series: 'up{cluster="replaced", job="quorate-archiver", instance="1"}', values: 1x4 stale}
      - {series: 'up{cluster="replaced", job="quorate-archiver", instance="2"}', values: _x8 1x12}
      - {series: 'up{cluster="without", job="quorate-node"}', values: 1x20}
      - {series: 'up{cluster="removed", job="quorate-node"}', values: 1x4 stale}
      - {series: 'up{cluster="removed", job="quorate-archiver", instance="1"}', values: 1x4 stale}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateArchiverMissing", alertstate="firing"}
        eval_time: 9m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateArchiverMissing", alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{cluster="gone"}', value: 1}
          - {labels: '{cluster="pending"}', value: 1}

  - name: an archive that no gateway knows as restorable fires
    interval: 1m
    input_series:
      - {series: 'quorate_gateway_archive_restorable{cluster="never-started", instance="1"}', values: 0x15}
      - {series: 'quorate_gateway_archive_restorable{cluster="well", instance="1"}', values: 0x15}
      - {series: 'quorate_gateway_archive_restorable{cluster="well", instance="2"}', values: 1x15}
      - {series: 'quorate_archive_restorable{cluster="damaged", instance="a"}', values: 0x15}
      - {series: 'quorate_archive_restorable{cluster="healed", instance="a"}', values: 0x5 1x10}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="QuorateArchiveNotRestorable", alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{cluster="never-started"}', value: 1}
          - {labels: '{cluster="damaged"}', value: 1}

  - name: an archive that stays behind fires, and one that catches up does not
    interval: 1m
    input_series:
      - {series: 'quorate_archive_lag_seconds{cluster="a"}', values: 70+60x5}
      - {series: 'quorate_archive_lag_seconds{cluster="b"}', values: 70 130 4x3}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateArchiveLagging", alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateArchiveLagging", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: a new gap fires for an hour, also one from before the first scrape, and an old one does not
    interval: 1m
    input_series:
      - {series: 'quorate_archive_gaps_total{cluster="a"}', values: 0x69 1x70}
      - {series: 'quorate_archive_gaps_total{cluster="b"}', values: 1x140}
      - {series: 'quorate_archive_gaps_total{cluster="new-pod"}', values: _x70 1x70}
      - {series: 'quorate_archive_gaps_total{cluster="not-scraped"}', values: 1x2 stale _x30 1x100}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateArchiveGap", alertstate="firing"}
        eval_time: 69m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateArchiveGap", alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}
          - {labels: '{cluster="new-pod"}', value: 1}
      - expr: ALERTS{alertname="QuorateArchiveGap", alertstate="firing"}
        eval_time: 132m
        exp_samples: []

  - name: a base of two days fires, and one that is just being replaced does not
    interval: 1m
    input_series:
      - {series: 'quorate_archive_base_age_seconds{cluster="a"}', values: 172800x30}
      - {series: 'quorate_archive_base_age_seconds{cluster="b"}', values: 108000x30}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateArchiveBaseTooOld", alertstate="firing"}
        eval_time: 29m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateArchiveBaseTooOld", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: an archive that is not pruned fires, unless the next prune succeeds
    interval: 1m
    input_series:
      - {series: 'quorate_archive_not_pruned{cluster="a"}', values: 1x30}
      - {series: 'quorate_archive_not_pruned{cluster="b"}', values: 1x15 0x15}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateArchiveNotPruned", alertstate="firing"}
        eval_time: 29m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateArchiveNotPruned", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: the newest backup that any gateway knows counts
    interval: 1m
    input_series:
      - {series: 'quorate_gateway_last_backup_timestamp_seconds{cluster="a", instance="1"}', values: -100000x30}
      - {series: 'quorate_gateway_last_backup_timestamp_seconds{cluster="b", instance="1"}', values: -100000x30}
      - {series: 'quorate_gateway_last_backup_timestamp_seconds{cluster="b", instance="2"}', values: -3600x30}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateBackupTooOld", alertstate="firing"}
        eval_time: 29m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="QuorateBackupTooOld", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: the earlier of a certificate and its authority counts
    interval: 1m
    input_series:
      - {series: 'quorate_node_certificate_expiry_timestamp_seconds{instance="a"}', values: 9000000x10}
      - {series: 'quorate_node_certificate_expiry_timestamp_seconds{instance="b"}', values: 9000000x10}
      - {series: 'quorate_node_authority_expiry_timestamp_seconds{instance="a"}', values: 2000000x10}
      - {series: 'quorate_node_authority_expiry_timestamp_seconds{instance="b"}', values: 9000000x10}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateCertificateExpiresSoon", alertstate="firing"}
        eval_time: 9m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateCertificateExpiresSoon", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}

  - name: refused keys fire
    interval: 1m
    input_series:
      - {series: 'quorate_gateway_key_files_refused{instance="a"}', values: 1x9}
      - {series: 'quorate_gateway_key_files_refused{instance="b"}', values: 0x9}
      - {series: 'quorate_archive_certificate_files_refused{instance="archiver"}', values: 1x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateKeyFilesRefused", alertstate="firing"}
        eval_time: 4m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateKeyFilesRefused", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
          - {labels: '{instance="archiver"}', value: 1}

  - name: dropped lines fire for some minutes
    interval: 1m
    input_series:
      - {series: 'quorate_node_log_lines_dropped_total{instance="a"}', values: 0 3x9}
      - {series: 'quorate_node_log_lines_dropped_total{instance="b"}', values: 0x10}
      - {series: 'quorate_archive_log_lines_dropped_total{instance="archiver"}', values: 0 3x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateLogLinesDropped", alertstate="firing"}
        eval_time: 8m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="QuorateLogLinesDropped", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
          - {labels: '{instance="archiver"}', value: 1}

  - name: a job without targets fires
    interval: 1m
    input_series:
      - {series: 'up{job="quorate-node"}', values: 1x9}
    promql_expr_test:
      - expr: ALERTS{alertname="QuorateNothingScraped", alertstate="firing"}
        eval_time: 4m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="QuorateNothingScraped", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{job="quorate-gateway"}', value: 1}
