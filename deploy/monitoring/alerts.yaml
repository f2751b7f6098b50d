# Prometheus alert rules for weir. Scrape each cluster as one job whose name contains "weir".
groups:
  - name: weir
    rules:
      - alert: WeirNodeDown
        expr: up{job=~".*weir.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond to scrapes"
          runbook: Check the process, and the token and TLS settings of the scrape. Restart the node if it has exited, on the same data directory and volumes.
      - alert: WeirNodeNotReady
        expr: weir_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          runbook: Read the cause from its /readyz, then its log.
      - alert: WeirNoControllerLeader
        expr: max by (job) (weir_controller_leads) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The controllers have no leader"
          runbook: Run weir cluster status, and start or reconnect controllers until a majority responds.
      - alert: WeirControllerMissing
        expr: sum by (job) (weir_controller_has_leader) < max by (job) (weir_controller_voters)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A voting controller is down or isolated"
          runbook: Bring it back. Only if its disk is lost, run weir cluster remove NODE and replace it. Restart no other controller meanwhile.
      - alert: WeirBrokerWithoutLease
        expr: weir_health_problem{cause="no_lease"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no lease and serves nothing"
          runbook: Restore the controller quorum, or the network between this broker and the controllers.
      - alert: WeirLinkFailed
        expr: weir_health_problem{cause=~"link_failed|peer_unreachable"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach another node directly"
          runbook: weir cluster status names the link. Repair the network or the firewall between its two nodes.
      - alert: WeirBackgroundTaskFailing
        expr: weir_task_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The task {{ $labels.task }} keeps failing on {{ $labels.instance }}"
          runbook: weir cluster status gives the consequence. Search the node's log for "keeps failing" to find the error.
      - alert: WeirProducersRefused
        expr: weir_health_problem{cause="producers_refused"} == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no room for a client's new producers"
          runbook: weir cluster status names the client. Have it reuse producers and transactional ids, raise --memory, or let them expire sooner.
      - alert: WeirCoordinatorMemoryFull
        expr: weir_health_problem{cause="coordinator_memory_full"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no room for new groups, transactional ids or sessions"
          runbook: Raise --memory, or delete unused groups. The node's log says what holds the memory.
      - alert: WeirQueueStalled
        expr: weir_health_problem{cause="queue_stalled"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A queue on {{ $labels.instance }} keeps messages back"
          runbook: weir cluster status names the queue and the reason.
      - alert: WeirZoneRoutingDegraded
        expr: weir_health_problem{cause="zone_routing_degraded"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sends records directly between zones, which costs more"
          runbook: weir cluster status gives the reason. Clients are still served.
      - alert: WeirOfflinePartitions
        expr: max by (job) (weir_offline_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions are offline"
          runbook: Run weir recover --cluster ADDR to see which, and whether a WAL is missing or records are lost.
      - alert: WeirDataLoss
        expr: max by (job) (weir_health_problem{cause=~"data_loss|unrecorded_loss"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Stored records are missing or corrupt
          runbook: Run weir recover to see which. Stop whatever deletes objects and put them back, or accept the loss.
      - alert: WeirReadsStalled
        expr: weir_health_problem{cause="reads_stalled"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Consumers of {{ $labels.instance }} cannot get past an offset"
          runbook: Run weir recover. Then look for failed reads in its log, and for hanging transactions.
      - alert: WeirStoreUnavailable
        expr: weir_health_problem{cause=~"store_unreachable|store_denied|store_full"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use the object store ({{ $labels.cause }})"
          runbook: Restore access, renew the credentials or free space before the WAL fills. Keep the WAL volumes.
      - alert: WeirWALStoreUnavailable
        expr: weir_health_problem{cause=~"wal_store_unreachable|wal_store_denied|wal_store_missing"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use the separate WAL store ({{ $labels.cause }})"
          runbook: Restore access or renew the credentials. Give every node the same --wal-objstore-config.
      - alert: WeirZonalStoreFailing
        expr: weir_health_problem{cause="zonal_store_failing"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A zonal store of {{ $labels.instance }} is down, slow or was emptied"
          runbook: weir cluster status names it. Repair or replace it, because recovery cannot do without two stores.
      - alert: WeirZonalStoresMisconfigured
        expr: weir_health_problem{cause=~"zonal_store_refused|zonal_store_missing"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The zonal stores of {{ $labels.instance }} are misconfigured ({{ $labels.cause }})"
          runbook: weir cluster status says why. Correct the file of --zonal-stores, and give every node the same one.
      - alert: WeirStoreCannotFence
        expr: max by (job) (weir_health_problem{cause="store_cannot_fence"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A store's conditional writes are not atomic, so a failover can lose acknowledged records
          runbook: weir cluster status names the store. Upgrade it or move the WAL, then restart the brokers gracefully.
      - alert: WeirWALBlocked
        expr: weir_health_problem{cause=~"wal_full|wal_stalled"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} blocks producers ({{ $labels.cause }})"
          runbook: For wal_full, fix uploads. For wal_stalled, check the volume, or the store of an object WAL.
      - alert: WeirSettingsDiffer
        expr: weir_health_problem{cause="settings_differ"} == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The flags of {{ $labels.instance }} differ from the cluster settings"
          runbook: weir cluster status names the flags and nodes. A lower retention on every broker deletes records.
      - alert: WeirUploadBacklog
        expr: weir_upload_pending_age_seconds > 300
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has records that have been pending upload for {{ $value | humanizeDuration }}"
          runbook: These records exist only in the WAL. Check store errors, store latency and the bandwidth limit.
      - alert: WeirBackpressure
        expr: weir_backpressure_level > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} delays producers because uploads are behind"
          runbook: Check store latency, then add brokers or raise the bandwidth limit.
      - alert: WeirBrokerSaturated
        expr: rate(weir_egress_bytes_total[5m]) / weir_capacity_bytes_per_second > 0.95
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sends {{ $value | humanizePercentage }} of its capacity"
          runbook: Check that --capacity is its bandwidth. weir cluster explain says why load does not move. Add brokers, or raise the maximum of --scale.
      - alert: WeirConnectionsNearLimit
        expr: sum by (job, instance) (weir_listener_connections) / max by (job, instance) (weir_connections_max) > 0.95
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of the connections that it admits"
          runbook: Add brokers, or raise whichever limits it of max.connections, the open file limit and --memory.
      - alert: WeirConnectionsNotRead
        expr: >-
          sum by (job, instance) (weir_connections_held_back{cause="unread"}) > 0
          unless sum by (job, instance) (rate(weir_quota_throttle_seconds_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} leaves {{ $value }} connections unread for most of the time"
          runbook: Their clients wait longer than request latency shows. weir connection list --held-back names them. Check the WAL and the object store, then raise --memory or add brokers.
      - alert: WeirBudgetHoldsClientsBack
        expr: sum by (job, instance) (weir_connections_held_back{cause="budget"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The WAL's request budget holds back {{ $value }} connections of {{ $labels.instance }}"
          runbook: Their records wait in the clients. weir connection list --held-back names the setting to change in each, and the price of a higher weir.wal.budget.
      - alert: WeirListenerErrors
        expr: >-
          rate(weir_listener_errors_total[5m]) > 1
          and rate(weir_listener_errors_total[5m]) > rate(weir_listener_requests_total[5m]) / 2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Most {{ $labels.protocol }} requests to {{ $labels.instance }} fail"
          runbook: Look for failed logins, denied requests and exhausted limits in its log and in the clients' errors.
      - alert: WeirSlowWALCommits
        expr: histogram_quantile(0.99, rate(weir_wal_commit_duration_seconds_bucket[5m])) > 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The p99 WAL commit on {{ $labels.instance }} takes {{ $value | humanizeDuration }}"
          runbook: Check the IOPS and throughput limits of the volume, or the store of an object WAL.
      - alert: WeirStorageErrors
        expr: sum by (job, instance) (rate(weir_kafka_errors_total{error="KAFKA_STORAGE_ERROR"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} returns storage errors to clients"
          runbook: Look for offline partitions and failed object store reads in its log.
      - alert: WeirConsumerLagGrowing
        expr: >-
          max by (job, group, topic) (weir_group_lag) > 10000
          and max by (job, group, topic) (deriv(weir_group_lag[10m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} is falling behind in {{ $labels.topic }}"
          runbook: Run weir group describe GROUP. Restart or add consumers. Delete the group, and with it its offsets, only if it is retired.
      # The lag alone cannot tell: it falls when retention deletes unread records. A queue's lag includes delayed messages.
      # last_over_time bridges a rebalance, in which a group without commits has no series. The last line spares a live
      # consumer that is behind by only the marker that ends a transaction.
      - alert: WeirConsumerStalled
        expr: >-
          max by (job, group, topic) (last_over_time(weir_group_lag{type!="queue", topic!="(other)"}[2m])) > 0
          and max by (job, group, topic) (last_over_time(weir_group_lag[2m] offset 10m)) > 0
          unless max by (job, group, topic) (changes(weir_group_progress[10m])) > 0
          unless max by (job, group, topic) (weir_group_max_partition_lag <= 1 and weir_group_assigned == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has unread records in {{ $labels.topic }} and commits nothing"
          runbook: Run weir group describe GROUP. Start its consumers, or find out why they do not commit. Delete the group, and with it its offsets, only if it is retired.
      - alert: WeirTransactionStuck
        expr: weir_transaction_oldest_age_seconds > 1200
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A transaction on {{ $labels.instance }} has outlived the maximum timeout"
          runbook: It blocks read_committed consumers. Bring its partitions online so that the markers can be written.
      - alert: WeirMetadataFilling
        expr: weir_metadata_bytes / weir_metadata_max_bytes > 0.5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Metadata uses {{ $value | humanizePercentage }} of its capacity on {{ $labels.instance }}"
          runbook: Restart the controllers with a larger --metadata-size, one at a time and only while the others are up.
      - alert: WeirFleetProviderFailing
        expr: weir_fleet_provider_failing == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The autoscaler cannot reach its provider"
          runbook: Run weir cluster explain to see the error.
