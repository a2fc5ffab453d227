# Alerts for a cluster. Metrics that etcd also has use etcd's names, so that rules written for etcd
# work beside these.
#
# The comment above each alert states its condition. `npm run docs` copies it to docs/reference/alerts.md.
groups:
  - name: service
    rules:
      # Too few nodes respond to form a quorum.
      - alert: QuorumLost
        expr: sum by (job) (up{job="dstack-cluster"}) < (count by (job) (up{job="dstack-cluster"}) + 1) / 2
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Fewer than a quorum of the nodes are up: {{ $value }}"
          description: Start the others. After a full outage the cluster waits for all members that are not suspended.
      # A node does not respond.
      - alert: NodeDown
        expr: up{job="dstack-cluster"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
          description: Its machine, its process or its network is down. The others keep serving while they are a majority.
      # A node is not connected to every other member.
      - alert: PeerMissing
        # Every member connects to every other one. This also fires if only the link between two of them is broken.
        expr: >-
          dstack_cluster_members - 1 - on (job, instance)
          (sum by (job, instance) (etcd_network_active_peers) or on (job, instance) 0 * dstack_cluster_members) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Members that {{ $labels.instance }} is not connected to: {{ $value }}"
          description: Its /members shows which. Restart no other member until all are connected again.
      # A node has not applied what the cluster had committed a minute earlier.
      - alert: MemberLagging
        # Members are scraped at different moments, so each is compared with where the cluster was a minute earlier.
        expr: >-
          max by (job) (etcd_server_proposals_committed_total offset 1m)
          - on (job) group_right () etcd_server_proposals_applied_total > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is more than a minute behind the cluster"
          description: Its disk or its network is too slow, or it is cut off or fetching a snapshot. Its /health and its log say which.
      # Prometheus has no target, for example because `connect --metrics` is not running.
      - alert: NoTargets
        # If `connect --metrics` is down when Prometheus starts, there is no target that could fail.
        expr: absent(up{job="dstack-cluster"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Prometheus knows no member of the cluster
          description: Start `dstack-cluster connect --metrics`, or read its log.
      # A node cannot reach a leader.
      - alert: NoLeader
        expr: etcd_server_has_leader == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is not connected to a leader"
          description: Its /health and /status report what it is waiting for.
      # The cluster does not start because [disks have lost data](docs/operate/recover.md#disks-have-lost-data).
      - alert: DamagedDisksBlockStart
        expr: max by (job) (dstack_cluster_blocking_damaged_disks) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Disks that have lost data and keep the cluster from starting: {{ $value }}"
          description: Bring back intact disks, or accept the loss with the ACCEPT_DATA_LOSS that /health reports.
      # The leader has pending entries, but has not committed any in the last minute.
      - alert: WritesStuck
        # A leader that is connected to a quorum can still lack a quorum of disks.
        expr: >-
          dstack_cluster_last_index > etcd_server_proposals_committed_total
          and changes(etcd_server_proposals_committed_total[1m]) == 0
          and etcd_server_is_leader == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} leads, but commits nothing"
          description: Too few members can write. Check each member's /health for a failing disk or a pending rejoin.
      # A node is running, but its `/health` fails.
      - alert: NodeUnhealthy
        expr: dstack_cluster_healthy == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} runs, but is unhealthy"
          description: Its /health gives the reason. Restart no other member until it is healthy again.
      # An operator has raised the alarm `NOSPACE`.
      - alert: WritesRefusedByAlarm
        expr: max by (job) (dstack_cluster_raised_alarms) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: An operator has raised the alarm NOSPACE, so puts fail
          description: "`etcdctl alarm disarm` clears it."
      # The leader changed 4 times in 15 minutes.
      - alert: LeaderChangesOften
        expr: max by (job) (increase(etcd_server_leader_changes_seen_total[15m])) >= 4
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} changes of leader in 15 minutes"
          description: Each costs gas and about a second. Look for a slow disk, network or event loop.
      # 5 % of calls fail with a server error.
      - alert: CallsFail
        expr: >-
          sum by (job, instance) (rate(grpc_server_handled_total{grpc_code=~"Unknown|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m]))
          / sum by (job, instance) (rate(grpc_server_handled_total[5m])) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls at {{ $labels.instance }} fail"
          description: This counts calls of etcd's API that fail with a server error.
      # 1 % of calls take more than half a second.
      - alert: CallsSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le)
          (rate(grpc_server_handling_seconds_bucket{grpc_type="unary",grpc_method!~"Lock|Campaign"}[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The p99 latency of calls at {{ $labels.instance }} is {{ $value | humanizeDuration }}
      # The last complete backup is more than 30 hours old. Change this limit if your backups are not daily.
      - alert: BackupOld
        # A member that is behind may not know the last backup, so the lowest age counts.
        expr: min by (job) (dstack_cluster_last_backup_age_seconds) > 30 * 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The last backup is {{ $value | humanizeDuration }} old
          description: Run `dstack-cluster backup`. If backups are scheduled, `backup.failure` in each member's /status gives the cause.
      # The newest backup [lacks values or uploaded files](docs/operate/backup.md#incomplete-backups).
      - alert: BackupIncomplete
        expr: max by (job) (dstack_cluster_backup_incomplete) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The newest backup lacks values or uploaded files
          description: Start all members, and back up again. `dstack-cluster backup` names what is still missing.
      # Old [scheduled backups](docs/operate/backup.md#names-and-pruning) could not be deleted.
      - alert: BackupsNotPruned
        expr: max by (job) (dstack_cluster_backup_pruning_failed) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Old backups could not be deleted
          description: Look at `backup.pruneFailure` in each member's /status for the cause.
      # The cluster has never been backed up.
      - alert: NeverBackedUp
        expr: max by (job) (dstack_cluster_last_backup_timestamp_seconds) == 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: The cluster has run for a day without a backup
          description: Run `dstack-cluster backup`, or let the members write backups by a schedule.

  - name: machines
    rules:
      # A disk fails writes, or does not complete them.
      - alert: DiskFailing
        expr: dstack_cluster_disk_healthy == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} is full, broken or hung
          description: Its /health has the error. Free some space or replace the disk, and restart no other member until then.
      # 1 % of log writes take more than half a second.
      - alert: DiskSlow
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} to sync
          description: Writes are this slow whenever a quorum needs this member. Stop other load on the disk, or replace it.
      # 1 % of round trips between members take more than 150 ms.
      - alert: MembersFarApart
        expr: histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket[5m])) > 0.15
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} waits {{ $value | humanizeDuration }} for member {{ $labels.To }}"
      # The event loop is delayed by more than 250 ms.
      - alert: EventLoopLate
        expr: dstack_cluster_event_loop_delay_seconds > 0.25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The event loop of {{ $labels.instance }} is delayed by {{ $value | humanizeDuration }}
          description: It lacks processor time, or is blocked. A leader that is silent for SUSPECT_AFTER_MS is replaced.
      # A machine's clock is [wrong](docs/operate/troubleshooting.md#a-clock-is-wrong) by more than a minute.
      - alert: ClockWrong
        expr: abs(dstack_cluster_clock_offset_seconds) > 60
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}"
          description: /health?verbose shows which time source disagrees. Fix the machine's time source before you restart the node.
      # The store has reached 80 % of [its quota](docs/operate/capacity.md#quotas).
      - alert: StoreNearlyFull
        expr: etcd_mvcc_db_total_size_in_use_in_bytes / etcd_server_quota_backend_bytes > 0.8
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The store at {{ $labels.instance }} is at {{ $value | humanizePercentage }} of its quota
          description: Above the quota, writes are refused (NOSPACE). Delete keys, or give the nodes more memory or disk.
      # The app or service in the label `owner` has used 80 % of [its share of the store](docs/operate/capacity.md#shares).
      - alert: ShareNearlyFull
        expr: max by (owner) (dstack_cluster_store_share_bytes / clamp_min(dstack_cluster_store_share_quota_bytes, 1)) > 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.owner }} has used {{ $value | humanizePercentage }} of its share of the store"
          description: At its share, only this owner's writes are refused. The command dstack-cluster shares shows what it stores, and raises the share.
      # Callers without a login have used 70 % of [their share of the store](docs/operate/capacity.md#shares). Their writes
      # are refused at 75 %.
      - alert: AnonymousShareFull
        expr: dstack_cluster_store_anonymous_bytes / dstack_cluster_store_anonymous_quota_bytes > 0.7 and etcd_server_is_leader == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Callers without a login have nearly used up their share of the store
          description: Visitors and new workers may be refused. Free the share with POST /@cluster/reclaim, or raise STORE_ANONYMOUS_QUOTA.
      # An effect of a service was started more than five minutes ago, and [keeps failing](docs/operate/troubleshooting.md#an-effect-keeps-failing).
      - alert: EffectFailing
        expr: max by (service, effect) (dstack_cluster_effects_failing_age_seconds) > 300
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The effect {{ $labels.effect }} of the service {{ $labels.service }} keeps failing
          description: The command dstack-cluster effects shows its last error, and the balance of the service's wallet.
      # A route, a timer or a handler of a service [has failed](docs/operate/troubleshooting.md#a-service-fails) at some member.
      - alert: ServiceFailing
        expr: sum by (service, what) (dstack_cluster_service_failing) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The service {{ $labels.service }} fails in {{ $labels.what }}"
          description: The command dstack-cluster doctor names the member, whose log has the error.
      # The store has reached [its quota](docs/operate/capacity.md#quotas), or most disks are nearly full.
      - alert: StoreFull
        expr: (etcd_mvcc_db_total_size_in_use_in_bytes > etcd_server_quota_backend_bytes or dstack_cluster_store_full == 1) and etcd_server_is_leader == 1
        labels: { severity: critical }
        annotations:
          summary: The store at the leader {{ $labels.instance }} is full, so puts fail
          description: Delete keys, or give the nodes more memory or disk. Puts then work again by themselves.
      # A disk has [damaged values](docs/operate/troubleshooting.md#values-are-damaged-or-lost).
      - alert: ValuesDamaged
        expr: increase(dstack_cluster_values_damaged_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} has damaged values
          description: The node fetches them from the other members. Its log names the files. Replace the disk if it recurs.
      # No member can supply an intact copy of [damaged values](docs/operate/troubleshooting.md#values-are-damaged-or-lost).
      - alert: ValuesUnavailable
        expr: dstack_cluster_values_unavailable > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No member supplies the values that are damaged at {{ $labels.instance }}
          description: Reads of them fail there. Start the other members. If no copy is left, overwrite or delete those keys, and compact.
      # A member has [unchecked values](docs/operate/capacity.md#the-store-on-disk), or has finished no check for a day.
      - alert: ValuesUnchecked
        expr: dstack_cluster_values_unchecked_bytes > 0 or dstack_cluster_store_check_age_seconds > 86400
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not finish checking its values"
          description: Its disk is slow, or keeps failing. Do not restart or remove any other member until the check has finished.
      # A node uses more than 80 % of its file descriptors.
      - alert: FilesRunOut
        expr: process_open_fds / process_max_fds > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its files and sockets open"

  - name: trust
    rules:
      # A [grace period](docs/operate/monitoring.md#deadlines) for the chain, for collateral or for Intel's updates is running, and ends
      # within 15 days.
      - alert: ServiceEndsSoon
        # A healthy member has no such series, so one limit suits a grace period of any length.
        expr: dstack_cluster_service_remaining_seconds <= 15 * 86400
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Time left at {{ $labels.instance }} ({{ $labels.cause }}, {{ $labels.subject }}): {{ $value | humanizeDuration }}"
          description: Then apps or members are refused. `dstack-cluster doctor` names the endpoints to repair, or the machines to update.
      # In the last hour, an app's [measured OS](docs/security/attestation.md#an-apps-os) matched no member's.
      - alert: AppOsMismatch
        # An app renews its certificate at any member.
        expr: max by (job, result) (dstack_cluster_os_mismatched_apps) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "An app's measured OS is {{ $labels.result }}"
          description: Its host may have forged the OS. `dstack-cluster doctor` names the app and the remedy.
      # A node rejects another node's attestation.
      - alert: AttestationRefused
        expr: dstack_cluster_refused_members > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Attestations that {{ $labels.instance }} rejects: {{ $value }}"
          description: Its /members lists them with the reasons. Run `dstack-cluster verify` to check them yourself.
      # Members have run different compose hashes for a day, for example because a holder is late with an upgrade.
      - alert: MembersRunDifferentCode
        expr: max by (job) (dstack_cluster_members_on_other_code) > 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: Members have run different code for a day
          description: "`dstack-cluster doctor` names who is behind. A holder runs `git pull` and `join --vmm`, or the owner evicts it with `deploy --prune`."
      # The [certificate in `TLS_CERT`](docs/build/connect.md#an-ordinary-certificate) expires within a week. Lower this limit if your
      # certificates are short-lived.
      - alert: CertificateExpiring
        expr: dstack_cluster_certificate_remaining_seconds < 7 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.instance }} has less than a week left
          description: Renew the files TLS_CERT and TLS_KEY. If you have, the node's log says why it cannot use them.
      # An [authority in `CLIENT_CA`](docs/build/users.md#replace-an-authority) expires within 30 days.
      - alert: ClientAuthorityExpiring
        expr: dstack_cluster_client_ca_remaining_seconds < 30 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: An authority in CLIENT_CA at {{ $labels.instance }} has less than 30 days left
          description: Add its successor, issue new client certificates, and then remove it.
      # A node has not read the chain for five minutes. It restarts only if [a quorum of the others confirms its
      # view](docs/start/concepts.md#restarts-without-the-chain).
      - alert: ChainOutOfSight
        expr: dstack_cluster_chain_age_seconds > 300
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} last read the contract {{ $value | humanizeDuration }} ago"
          description: It sees no changes of members or revocations, and refuses apps after CHAIN_GRACE_MS. Check its RPC endpoints.
      # The contract has [not recorded the leader](docs/start/concepts.md#leaders-that-are-not-recorded-yet) for five minutes.
      - alert: LeaderNotRecorded
        expr: dstack_cluster_leader_unrecorded_seconds > 300
        labels: { severity: warning }
        annotations:
          summary: "The leader of {{ $labels.instance }} has not been recorded on the chain for {{ $value | humanizeDuration }}"
          description: Members cannot join or leave, and no leader is elected after 100 unrecorded elections. `unrecorded.reason` in its /status gives the cause.
      # A dependency other than the chain is unreachable. The label `part` names it.
      - alert: PartAway
        expr: dstack_cluster_part_away{part!="chain"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach the {{ $labels.part }}"
          description: "{{ $labels.affects }}. /health?verbose gives the reason."
      # A node's wallet can pay for fewer than 20 changes of leader.
      - alert: WalletNearlyEmpty
        expr: dstack_cluster_wallet_leader_changes < 20
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The wallet of {{ $labels.instance }} can pay for only {{ $value }} more changes of leader
          description: Send funds to `node.wallet` in its /status.
      # At the pace of the last six hours, a node's wallet will be empty within a week.
      - alert: WalletDraining
        expr: |
          28 * (dstack_cluster_wallet_balance_coins offset 6h - dstack_cluster_wallet_balance_coins)
            > dstack_cluster_wallet_balance_coins
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The wallet of {{ $labels.instance }} will be empty within a week
          description: Send funds to `node.wallet` in its /status. If apps' anchors spend too much, lower APP_ANCHORS_PER_DAY.
      # A node's wallet has run out of ether, so it may be unable to record an election or pay for a cold start.
      - alert: WalletEmpty
        expr: dstack_cluster_wallet_leader_changes < 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The wallet of {{ $labels.instance }} cannot pay for a change of leader
          description: Send funds to `node.wallet` in its /status. If all wallets are empty, no new leader is recorded, and a cold start fails.
      # Entries wait for an anchor, which is over five minutes later than `ANCHOR_EVERY_MS`, or which the chain dropped that long ago.
      - alert: AnchorOld
        expr: dstack_cluster_anchor_overdue_seconds > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} sees the next anchor overdue by {{ $value | humanizeDuration }}"
          description: All hosts together could roll back the writes since the last anchor. Check the leader's wallet and RPC endpoints.
