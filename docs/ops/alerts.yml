# Alerts for Prometheus (rule_files). The metrics are those of every process's /metrics. The margins are for the
# default time to live of 20 s, whose validity is 13.3 s; scale them with locks.ttl.
groups:
  - name: spinifex-locks
    rules:
      - alert: SpinifexLeaseMarginLow
        expr: histogram_quantile(0.05, sum by (le, key) (rate(spinifex_lease_margin_seconds_bucket[10m]))) < 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.key }} is renewed with little validity left: the NATS stream is slow or often away"
          action: "spinifex bucket audit; look at the disks and the network of the NATS servers"
      - alert: SpinifexNoLeader
        expr: min by (key) (spinifex_lease_without_leader_seconds) > 60
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.key }} has had no leader for {{ $value }} s: its work is not done"
          action: "spinifex locks doctor"
      - alert: SpinifexElectionStuck
        expr: max by (key, instance) (spinifex_lease_without_try_seconds) > 60
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has not tried to get {{ $labels.key }} for {{ $value }} s: the work of its last term has not stopped"
          action: "the log of the process names the lease; restart the process when nobody else leads"
      - alert: SpinifexLeaseUnknownOutcomes
        expr: sum by (key) (increase(spinifex_lease_unknown_total[15m])) > 5
        labels:
          severity: warning
        annotations:
          summary: "writes of {{ $labels.key }} go unanswered: nothing is lost yet, connections or the stream are unwell"
          action: "spinifex bucket audit"
      - alert: SpinifexLeaseLost
        expr: sum by (key, reason) (increase(spinifex_lease_losses_total[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.key }} was lost, {{ $labels.reason }}: the store was away longer than the validity, or somebody else wrote the key"
          action: "spinifex locks ls; the logs of both holders"
      - alert: SpinifexStoreRegressed
        expr: max(spinifex_sync_bucket_regressed) > 0 or sum(increase(spinifex_lease_losses_total{reason="regressed"}[15m])) > 0
        labels:
          severity: critical
        annotations:
          summary: "the bucket of the locks is gone or went back in time: nothing is granted"
          action: "spinifex locks doctor, then spinifex locks rebuild --yes"
      - alert: SpinifexObsoleteBucketReappeared
        expr: sum by (bucket) (increase(spinifex_obsolete_buckets_reappeared_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.bucket }} was made again: a node runs an earlier release, which elects leaders of its own there"
          action: "upgrade the node; its name is in the NATS server's list of connections"
  - name: spinifex-disk
    rules:
      - alert: SpinifexDiskFills
        expr: max by (instance) (spinifex_store_disk_used) > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the disk with the store of {{ $labels.instance }} are used"
          action: "free some space there before only the reserve is left"
      - alert: SpinifexDiskFull
        expr: max(spinifex_store_disk_refuses) > 0
        labels:
          severity: critical
        annotations:
          summary: "nothing new is taken for lack of space: reads, deletions and leases go on"
          action: "spinifex doctor names the disks"
  - name: spinifex-blobs
    rules:
      - alert: SpinifexBlobsMissing
        expr: max(spinifex_blobs_missing) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} referenced blobs are missing: objects, images or backups cannot be read"
          action: "spinifex objects status lists them"
      - alert: SpinifexBlobsCorrupt
        expr: max(spinifex_blobs_corrupt) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} blobs have a corrupt copy that is not repaired"
          action: "spinifex objects status lists them"
      - alert: SpinifexBlobsLackCopies
        expr: max(spinifex_blobs_missing_copy) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} blobs have only one copy"
          action: "spinifex objects status shows the nodes and their free space"
      - alert: SpinifexBlobsRepaired
        expr: sum(increase(spinifex_blobs_repaired_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: "corrupt copies of blobs were repaired: a disk may be failing"
          action: "search the logs for 'repaired a corrupt copy', which names the node"
      - alert: SpinifexBlobsUnchecked
        expr: max(spinifex_blobs_inventory_errors) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "records cannot be compared with blobs: missing ones go unreported"
          action: "spinifex objects status says why"
  - name: spinifex-dns
    rules:
      - alert: SpinifexBadZones
        expr: max by (instance) (spinifex_dns_zones_bad) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} zones cannot be read by {{ $labels.instance }}, which serves the last good ones"
          action: "the log of the DNS server names them"
  - name: spinifex-nodes
    rules:
      - alert: SpinifexNodeDown
        expr: max(spinifex_cluster_nodes_down) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} members of the cluster do not answer"
          action: "spinifex cluster status names them; start or replace them"
      - alert: SpinifexNodeLost
        expr: max(spinifex_health_problems{check="machines.nodes",severity="critical"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} nodes are lost, with machines that should be running"
          action: "spinifex doctor names the nodes and their machines"
  # Every daemon checks the whole cloud, and counts a problem only after its grace period.
  - name: spinifex-resources
    rules:
      - alert: SpinifexResourcesDown
        expr: max by (check) (spinifex_health_problems{check!="machines.nodes",severity="critical"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.check }}: {{ $value }} resources do not serve"
          action: "spinifex doctor names them"
      - alert: SpinifexResourcesDegraded
        expr: max by (check) (spinifex_health_problems{severity="warning"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.check }}: {{ $value }} resources lack capacity or redundancy, such as tasks or a standby"
          action: "spinifex doctor names them"
      - alert: SpinifexHealthUnknown
        expr: min by (check) (spinifex_health_check_failed) > 0 or absent(spinifex_health_check_failed)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "no daemon can run the health check {{ $labels.check }}: failed resources go unreported"
          action: "spinifex doctor says why"
  - name: spinifex-store
    rules:
      - alert: SpinifexStoreDamaged
        expr: sum by (instance, state) (spinifex_store_damaged_copies{state!="repaired"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} copies of streams on {{ $labels.instance }} are {{ $labels.state }}"
          action: "spinifex doctor names the streams and the remedy"
      - alert: SpinifexStoreRepaired
        expr: sum by (instance) (spinifex_store_damaged_copies{state="repaired"}) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has rebuilt damaged copies of streams: its disk may be failing"
          action: "check the disk, then delete the directories that spinifex doctor names"
