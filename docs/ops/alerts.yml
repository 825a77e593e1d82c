# Alerts for Prometheus (rule_files). Scrape /metrics of every process. The lease margins assume the
# default times to live, which give validities of 4.4 to 13.3 s; scale them with locks.ttl.
groups:
  - name: spinifex-locks
    rules:
      - alert: SpinifexLeaseMarginLow
        expr: histogram_quantile(0.05, sum by (le, key) (rate(spinifex_lease_margin_seconds_bucket[10m]))) < 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.key }} is renewed with little validity left: the NATS stream is slow or often unavailable"
          action: "spinifex bucket audit; check the disks and the network of the NATS servers"
      - alert: SpinifexNoLeader
        expr: min by (key) (spinifex_lease_without_leader_seconds) > 60
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.key }} has had no leader for {{ $value }} s: its work is stalled"
          action: "spinifex locks doctor"
      - alert: SpinifexElectionStuck
        expr: max by (key, instance) (spinifex_lease_without_try_seconds) > 60
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has not tried to acquire {{ $labels.key }} for {{ $value }} s: the work of its last term has not stopped"
          action: "the process's log names the lease; restart the process if no other one leads"
      - alert: SpinifexLeaseUnknownOutcomes
        expr: sum by (key) (increase(spinifex_lease_unknown_total[15m])) > 5
        labels:
          severity: warning
        annotations:
          summary: "writes to {{ $labels.key }} get no response: no lease is lost yet, but the connections or the stream are unhealthy"
          action: "spinifex bucket audit"
      - alert: SpinifexLeaseLost
        expr: sum by (key, reason) (increase(spinifex_lease_losses_total[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.key }} was lost, {{ $labels.reason }}: the store was unavailable for longer than the lease's validity, or another client wrote the key"
          action: "spinifex locks ls; check the logs of both holders"
      - alert: SpinifexStoreRegressed
        expr: max(spinifex_sync_bucket_regressed) > 0 or sum(increase(spinifex_lease_losses_total{reason="regressed"}[15m])) > 0
        labels:
          severity: critical
        annotations:
          summary: "the lock bucket is missing or was rolled back: no lock can be acquired"
          action: "spinifex locks doctor, then spinifex locks rebuild --yes"
      - alert: SpinifexObsoleteBucketReappeared
        expr: sum by (bucket) (increase(spinifex_obsolete_buckets_reappeared_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.bucket }} was re-created: a node runs a build older than 0.1, which elects its own leaders in that bucket"
          action: "upgrade the node; its name is in the NATS server's list of connections"
  - name: spinifex-disk
    rules:
      - alert: SpinifexDiskFills
        expr: max by (instance) (spinifex_store_disk_used) > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the store's disk on {{ $labels.instance }} is used"
          action: "free some space there before only the reserve is left"
      - alert: SpinifexDiskFull
        expr: max(spinifex_store_disk_refuses) > 0
        labels:
          severity: critical
        annotations:
          summary: "new data is rejected because disks are full: reads, deletes and leases still work"
          action: "spinifex doctor names the disks"
  - name: spinifex-audit
    rules:
      - alert: SpinifexAuditEventsLost
        expr: max by (instance) (spinifex_audit_events_lost) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} lost {{ $value }} audit events: neither the store nor its disk accepted them"
          action: "search its log for 'cannot write an event to the audit log', which has each event"
      - alert: SpinifexAuditGap
        expr: max by (instance) (spinifex_audit_gap) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} did not stop cleanly: calls in progress may be missing from the audit log"
          action: "spinifex audit --action UncleanStop shows the period"
      - alert: SpinifexAuditEventsWaiting
        expr: max by (instance) (spinifex_audit_events_waiting) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} events on {{ $labels.instance }} are not in the audit log yet"
          action: "spinifex doctor; search the log for 'events are waiting for the audit log'"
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
          summary: "{{ $value }} members of the cluster are not responding"
          action: "spinifex cluster status names them; start or replace them"
      - alert: SpinifexClockWrong
        expr: spinifex_clock_wrong > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is suspended, because its clock is wrong"
          action: "correct the host's clock, for example with chronyc makestep"
      - alert: SpinifexNodeLost
        expr: max(spinifex_health_problems{check="machines.nodes",severity="critical"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} nodes are lost, with machines that should be running"
          action: "spinifex doctor names the nodes and their machines"
      - alert: SpinifexCertificateOverdue
        expr: max by (instance) (spinifex_certificate_overdue) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "the certificate of {{ $labels.instance }} expires within 20 days and was not renewed: it will then be unable to connect to the nodes"
          action: "spinifex doctor names the host; its log has the cause"
  # Every daemon checks the whole cloud, and counts a problem only after its grace period.
  - name: spinifex-resources
    rules:
      - alert: SpinifexResourcesDown
        expr: max by (check) (spinifex_health_problems{check!~"machines.nodes|ceph.cluster",severity="critical"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.check }}: {{ $value }} resources are not serving"
          action: "spinifex doctor names them"
      - alert: SpinifexCephNotServing
        expr: max(spinifex_health_problems{check="ceph.cluster",severity="critical"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "the Ceph pool is full or unavailable: guests wait for their replicated volumes"
          action: "spinifex ceph status names the cause and the remedy"
      - alert: SpinifexImagesNeedAttention
        expr: max(spinifex_health_problems{check="machines.images",severity="warning"}) > 0 or max(spinifex_images_overdue) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "images of appliances lack security updates, or their update has failed"
          action: "spinifex images status names them; spinifex images update patches them"
      - alert: SpinifexResourcesDegraded
        expr: max by (check) (spinifex_health_problems{check!="machines.images",severity="warning"}) > 0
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
  - name: spinifex-backups
    rules:
      - alert: SpinifexBackupFailed
        expr: max(spinifex_backup_failed) > 0
        labels:
          severity: warning
        annotations:
          summary: "the last scheduled backup failed, lacks something, or could not prune old backups"
          action: "spinifex backups status says why"
      - alert: SpinifexBackupOverdue
        expr: max(spinifex_backup_overdue) > 0
        labels:
          severity: critical
        annotations:
          summary: "no scheduled backup has been written for two intervals"
          action: "spinifex backups status shows the last attempt; spinifex locks show backup shows who runs them"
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
