# For `promtool test rules`: each test is the history of one cluster.
rule_files: [../../compose/monitoring/rules.yaml]
evaluation_interval: 15s
tests:
  - interval: 1m
    input_series:
      # The first write after an idle day is anchored at once. Later an anchor fails for a quarter of an hour.
      - series: 'dstack_cluster_anchor_overdue_seconds{instance="node1"}'
        values: "0 86400 0+60x15 0x3"
    alert_rule_test:
      - { eval_time: 7m, alertname: AnchorOld, exp_alerts: [] }
      - eval_time: 14m
        alertname: AnchorOld
        exp_alerts:
          - exp_labels: { severity: warning, instance: node1 }
            exp_annotations:
              summary: node1 sees the next anchor overdue by 12m 0s
              description: All hosts together could roll back the writes since the last anchor. Check the leader's wallet and RPC endpoints.
      - { eval_time: 19m, alertname: AnchorOld, exp_alerts: [] }
  - interval: 1m
    input_series:
      - series: 'dstack_cluster_certificate_remaining_seconds{instance="node1"}'
        values: "600000-60x9 7776000x5"
      - series: 'dstack_cluster_client_ca_remaining_seconds{instance="node1"}'
        values: "2592300-60x15"
    alert_rule_test:
      - eval_time: 6m
        alertname: CertificateExpiring
        exp_alerts:
          - exp_labels: { severity: warning, instance: node1 }
            exp_annotations:
              summary: The certificate of node1 has less than a week left
              description: Renew the files TLS_CERT and TLS_KEY. If you have, the node's log says why it cannot use them.
      - { eval_time: 11m, alertname: CertificateExpiring, exp_alerts: [] }
      - { eval_time: 6m, alertname: ClientAuthorityExpiring, exp_alerts: [] }
      - eval_time: 12m
        alertname: ClientAuthorityExpiring
        exp_alerts:
          - exp_labels: { severity: warning, instance: node1 }
            exp_annotations:
              summary: An authority in CLIENT_CA at node1 has less than 30 days left
              description: Add its successor, issue new client certificates, and then remove it.
  - interval: 1m
    input_series:
      - {
          series: 'dstack_cluster_leader_unrecorded_seconds{instance="node1"}',
          values: "0+60x6 0x3",
        }
    alert_rule_test:
      - { eval_time: 4m, alertname: LeaderNotRecorded, exp_alerts: [] }
      - eval_time: 6m
        alertname: LeaderNotRecorded
        exp_alerts:
          - exp_labels: { severity: warning, instance: node1 }
            exp_annotations:
              summary: The leader of node1 has not been recorded on the chain for 6m 0s
              description: Members cannot join or leave, and no leader is elected after 100 unrecorded elections. `unrecorded.reason` in its /status gives the cause.
      - { eval_time: 8m, alertname: LeaderNotRecorded, exp_alerts: [] }
  - interval: 15s
    input_series:
      - { series: 'up{job="dstack-cluster",instance="node1"}', values: "1x40" }
      - { series: 'up{job="dstack-cluster",instance="node2"}', values: "1x19 0x20" }
      - { series: 'up{job="dstack-cluster",instance="node3"}', values: "0x40" }
      - { series: 'dstack_cluster_refused_members{instance="node1"}', values: "0x19 1x20" }
      - {
          series: 'etcd_mvcc_db_total_size_in_use_in_bytes{instance="node1"}',
          values: "79x19 81x40",
        }
      - { series: 'etcd_server_quota_backend_bytes{instance="node1"}', values: "100x60" }
      - {
          series: 'dstack_cluster_blocking_damaged_disks{job="dstack-cluster",instance="node1"}',
          values: "0x19 2x20",
        }
    alert_rule_test:
      - { eval_time: 45s, alertname: NodeDown, exp_alerts: [] }
      - { eval_time: 4m, alertname: DamagedDisksBlockStart, exp_alerts: [] }
      - eval_time: 7m
        alertname: DamagedDisksBlockStart
        exp_alerts:
          - exp_labels: { severity: critical, job: dstack-cluster }
            exp_annotations:
              summary: "Disks that have lost data and keep the cluster from starting: 2"
              description: Bring back intact disks, or accept the loss with the ACCEPT_DATA_LOSS that /health reports.
      - eval_time: 2m
        alertname: NodeDown
        exp_alerts:
          - exp_labels: { severity: warning, job: dstack-cluster, instance: node3 }
            exp_annotations:
              summary: node3 is unreachable
              description: Its machine, its process or its network is down. The others keep serving while they are a majority.
      - { eval_time: 4m, alertname: QuorumLost, exp_alerts: [] }
      - { eval_time: 4m, alertname: AttestationRefused, exp_alerts: [] }
      - { eval_time: 4m, alertname: StoreNearlyFull, exp_alerts: [] }
      - eval_time: 7m
        alertname: QuorumLost
        exp_alerts:
          - exp_labels: { severity: critical, job: dstack-cluster }
            exp_annotations:
              summary: "Fewer than a quorum of the nodes are up: 1"
              description: Start the others. After a full outage the cluster waits for all members that are not suspended.
      - eval_time: 7m
        alertname: AttestationRefused
        exp_alerts:
          - exp_labels: { severity: critical, instance: node1 }
            exp_annotations:
              summary: "Attestations that node1 rejects: 1"
              description: Its /members lists them with the reasons. Run `dstack-cluster verify` to check them yourself.
      - eval_time: 11m
        alertname: StoreNearlyFull
        exp_alerts:
          - exp_labels: { severity: critical, instance: node1 }
            exp_annotations:
              summary: The store at node1 is at 81% of its quota
              description: Above the quota, writes are refused (NOSPACE). Delete keys, or give the nodes more memory or disk.
  # node1 leads. Its disk fails after five minutes, and so do its commits. node2 is idle and healthy.
  - interval: 15s
    input_series:
      - { series: 'etcd_server_is_leader{job="c",instance="node1"}', values: "1x60" }
      - { series: 'etcd_server_is_leader{job="c",instance="node2"}', values: "0x60" }
      - { series: 'dstack_cluster_last_index{job="c",instance="node1"}', values: "2+1x19 30x40" }
      - {
          series: 'etcd_server_proposals_committed_total{job="c",instance="node1"}',
          values: "1+1x19 20x40",
        }
      - { series: 'dstack_cluster_last_index{job="c",instance="node2"}', values: "20x60" }
      - {
          series: 'etcd_server_proposals_committed_total{job="c",instance="node2"}',
          values: "20x60",
        }
      - { series: 'dstack_cluster_disk_healthy{job="c",instance="node1"}', values: "1x19 0x40" }
      - { series: 'dstack_cluster_disk_healthy{job="c",instance="node2"}', values: "1x60" }
      - { series: 'dstack_cluster_healthy{job="c",instance="node1"}', values: "1x19 0x40" }
      - { series: 'dstack_cluster_raised_alarms{job="c",instance="node1"}', values: "0x19 1x40" }
      - {
          series: 'dstack_cluster_wallet_leader_changes{job="c",instance="node1"}',
          values: "1x19 0x40",
        }
      - {
          series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="c",instance="node1"}',
          values: "99x19 101x40",
        }
      - { series: 'etcd_server_quota_backend_bytes{job="c",instance="node1"}', values: "100x60" }
    alert_rule_test:
      - { eval_time: 4m, alertname: WritesStuck, exp_alerts: [] }
      - eval_time: 11m
        alertname: WritesStuck
        exp_alerts:
          - exp_labels: { severity: critical, job: c, instance: node1 }
            exp_annotations:
              summary: "node1 leads, but commits nothing"
              description: Too few members can write. Check each member's /health for a failing disk or a pending rejoin.
      - { eval_time: 4m, alertname: DiskFailing, exp_alerts: [] }
      - eval_time: 11m
        alertname: DiskFailing
        exp_alerts:
          - exp_labels: { severity: critical, job: c, instance: node1 }
            exp_annotations:
              summary: The disk of node1 is full, broken or hung
              description: Its /health has the error. Free some space or replace the disk, and restart no other member until then.
      - { eval_time: 4m, alertname: NodeUnhealthy, exp_alerts: [] }
      - eval_time: 11m
        alertname: NodeUnhealthy
        exp_alerts:
          - exp_labels: { severity: warning, job: c, instance: node1 }
            exp_annotations:
              summary: "node1 runs, but is unhealthy"
              description: Its /health gives the reason. Restart no other member until it is healthy again.
      - { eval_time: 4m, alertname: WritesRefusedByAlarm, exp_alerts: [] }
      - eval_time: 11m
        alertname: WritesRefusedByAlarm
        exp_alerts:
          - exp_labels: { severity: critical, job: c }
            exp_annotations:
              summary: An operator has raised the alarm NOSPACE, so puts fail
              description: "`etcdctl alarm disarm` clears it."
      - { eval_time: 4m, alertname: WalletEmpty, exp_alerts: [] }
      - eval_time: 11m
        alertname: WalletEmpty
        exp_alerts:
          - exp_labels: { severity: critical, job: c, instance: node1 }
            exp_annotations:
              summary: The wallet of node1 cannot pay for a change of leader
              description: Send funds to `node.wallet` in its /status. If all wallets are empty, no new leader is recorded, and a cold start fails.
      - { eval_time: 4m, alertname: StoreFull, exp_alerts: [] }
      - eval_time: 11m
        alertname: StoreFull
        exp_alerts:
          - exp_labels: { severity: critical, job: c, instance: node1 }
            exp_annotations:
              summary: The store at the leader node1 is full, so puts fail
              description: Delete keys, or give the nodes more memory or disk. Puts then work again by themselves.
  - interval: 1m
    input_series:
      - { series: 'dstack_cluster_values_unchecked_bytes{instance="node1"}', values: "9x5 0x15" }
      - { series: 'dstack_cluster_values_unchecked_bytes{instance="node2"}', values: "9x20" }
    alert_rule_test:
      - eval_time: 18m
        alertname: ValuesUnchecked
        exp_alerts:
          - exp_labels: { severity: warning, instance: node2 }
            exp_annotations:
              summary: node2 does not finish checking its values
              description: Its disk is slow, or keeps failing. Do not restart or remove any other member until the check has finished.
  - interval: 1m
    input_series:
      - {
          series: 'dstack_cluster_store_share_bytes{instance="node1",owner="services/orders"}',
          values: "60x4 90x4",
        }
      - {
          series: 'dstack_cluster_store_share_quota_bytes{instance="node1",owner="services/orders"}',
          values: "100x9",
        }
    alert_rule_test:
      - { eval_time: 4m, alertname: ShareNearlyFull, exp_alerts: [] }
      - eval_time: 8m
        alertname: ShareNearlyFull
        exp_alerts:
          - exp_labels: { severity: warning, owner: services/orders }
            exp_annotations:
              summary: "services/orders has used 90% of its share of the store"
              description: At its share, only this owner's writes are refused. The command dstack-cluster shares shows what it stores, and raises the share.
  - interval: 1m
    input_series:
      - { series: 'dstack_cluster_store_anonymous_bytes{instance="node1"}', values: "60x9 75x9" }
      - { series: 'dstack_cluster_store_anonymous_quota_bytes{instance="node1"}', values: "100x19" }
      - { series: 'etcd_server_is_leader{instance="node1"}', values: "1x19" }
    alert_rule_test:
      - { eval_time: 9m, alertname: AnonymousShareFull, exp_alerts: [] }
      - eval_time: 17m
        alertname: AnonymousShareFull
        exp_alerts:
          - exp_labels: { severity: warning, instance: node1 }
            exp_annotations:
              summary: Callers without a login have nearly used up their share of the store
              description: Visitors and new workers may be refused. Free the share with POST /@cluster/reclaim, or raise STORE_ANONYMOUS_QUOTA.
  - interval: 1m
    input_series:
      - {
          series: 'dstack_cluster_effects_failing_age_seconds{instance="node1",service="payer",effect="pay",reason="funds"}',
          values: "0+60x10",
        }
    alert_rule_test:
      - { eval_time: 5m, alertname: EffectFailing, exp_alerts: [] }
      - eval_time: 9m
        alertname: EffectFailing
        exp_alerts:
          - exp_labels: { severity: warning, service: payer, effect: pay }
            exp_annotations:
              summary: The effect pay of the service payer keeps failing
              description: The command dstack-cluster effects shows its last error, and the balance of the service's wallet.
  - interval: 1m
    input_series:
      - {
          series: 'dstack_cluster_service_failing{instance="node2",service="lots",what="GET /lots",reason="exception"}',
          values: "3x14 stale",
        }
      - {
          series: 'dstack_cluster_service_failing{instance="node3",service="lots",what="GET /lots",reason="exception"}',
          values: "1x14 stale",
        }
      - {
          series: 'dstack_cluster_service_failing{instance="node1",service="lots",what="the timer close",reason="other"}',
          values: "_x4 1x2 stale",
        }
    alert_rule_test:
      - { eval_time: 4m, alertname: ServiceFailing, exp_alerts: [] }
      - eval_time: 10m
        alertname: ServiceFailing
        exp_alerts:
          - exp_labels: { severity: warning, service: lots, what: GET /lots }
            exp_annotations:
              summary: The service lots fails in GET /lots
              description: The command dstack-cluster doctor names the member, whose log has the error.
      - { eval_time: 17m, alertname: ServiceFailing, exp_alerts: [] }
  - interval: 15s
    input_series:
      - { series: 'dstack_cluster_store_full{instance="node1"}', values: "1x20" }
      - { series: 'etcd_server_is_leader{instance="node1"}', values: "1x20" }
      - { series: 'dstack_cluster_values_damaged_total{instance="node2"}', values: "0x4 3x15" }
      - { series: 'dstack_cluster_values_unavailable{instance="node2"}', values: "0x4 1x15" }
    alert_rule_test:
      - eval_time: 1m
        alertname: StoreFull
        exp_alerts:
          - exp_labels: { severity: critical, instance: node1 }
            exp_annotations:
              summary: The store at the leader node1 is full, so puts fail
              description: Delete keys, or give the nodes more memory or disk. Puts then work again by themselves.
      - { eval_time: 1m, alertname: ValuesDamaged, exp_alerts: [] }
      - eval_time: 4m
        alertname: ValuesDamaged
        exp_alerts:
          - exp_labels: { severity: warning, instance: node2 }
            exp_annotations:
              summary: The disk of node2 has damaged values
              description: The node fetches them from the other members. Its log names the files. Replace the disk if it recurs.
      - eval_time: 4m
        alertname: ValuesUnavailable
        exp_alerts:
          - exp_labels: { severity: critical, instance: node2 }
            exp_annotations:
              summary: No member supplies the values that are damaged at node2
              description: Reads of them fail there. Start the other members. If no copy is left, overwrite or delete those keys, and compact.
  - interval: 15s
    input_series:
      - { series: 'dstack_cluster_clock_offset_seconds{instance="node1"}', values: "-120x20" }
      - { series: 'dstack_cluster_clock_offset_seconds{instance="node2"}', values: "12x20" }
    alert_rule_test:
      - eval_time: 2m
        alertname: ClockWrong
        exp_alerts:
          - exp_labels: { severity: warning, instance: node1 }
            exp_annotations:
              summary: The clock of node1 is off by 2m 0s
              description: /health?verbose shows which time source disagrees. Fix the machine's time source before you restart the node.
  - interval: 15s
    input_series:
      # A busy cluster: node2 is scraped a moment before node1, and node3 stands still for five minutes.
      - {
          series: 'etcd_server_proposals_committed_total{job="a",instance="node1"}',
          values: "9000+9000x60",
        }
      - {
          series: 'etcd_server_proposals_applied_total{job="a",instance="node2"}',
          values: "0+9000x60",
        }
      - {
          series: 'etcd_server_proposals_applied_total{job="a",instance="node3"}',
          values: "0x19 180000+9000x40",
        }
      - { series: 'dstack_cluster_members{job="a",instance="node1"}', values: "3x60" }
      - { series: 'etcd_network_active_peers{job="a",instance="node1",Remote="2"}', values: "1x60" }
      - {
          series: 'etcd_network_active_peers{job="a",instance="node1",Remote="3"}',
          values: "0x19 1x40",
        }
    alert_rule_test:
      - { eval_time: 2m, alertname: MemberLagging, exp_alerts: [] }
      - eval_time: 4m
        alertname: MemberLagging
        exp_alerts:
          - exp_labels: { severity: warning, job: a, instance: node3 }
            exp_annotations:
              summary: node3 is more than a minute behind the cluster
              description: Its disk or its network is too slow, or it is cut off or fetching a snapshot. Its /health and its log say which.
      - { eval_time: 6m, alertname: MemberLagging, exp_alerts: [] }
      - { eval_time: 45s, alertname: PeerMissing, exp_alerts: [] }
      - eval_time: 2m
        alertname: PeerMissing
        exp_alerts:
          - exp_labels: { severity: warning, job: a, instance: node1 }
            exp_annotations:
              summary: "Members that node1 is not connected to: 1"
              description: Its /members shows which. Restart no other member until all are connected again.
      - { eval_time: 6m, alertname: PeerMissing, exp_alerts: [] }
      - eval_time: 3m
        alertname: NoTargets
        exp_alerts:
          - exp_labels: { severity: critical, job: dstack-cluster }
            exp_annotations:
              summary: Prometheus knows no member of the cluster
              description: Start `dstack-cluster connect --metrics`, or read its log.
  - interval: 1m
    input_series:
      - series: 'dstack_cluster_os_mismatched_apps{instance="node1",result="unknown"}'
        values: "0 0 1 0 0"
      - series: 'dstack_cluster_os_mismatched_apps{instance="node2",result="unknown"}'
        values: "0 0 0 1 0"
    alert_rule_test:
      - { eval_time: 1m, alertname: AppOsMismatch, exp_alerts: [] }
      - eval_time: 3m
        alertname: AppOsMismatch
        exp_alerts:
          - exp_labels: { severity: warning, result: unknown }
            exp_annotations:
              summary: "An app's measured OS is unknown"
              description: Its host may have forged the OS. `dstack-cluster doctor` names the app and the remedy.
      - { eval_time: 4m, alertname: AppOsMismatch, exp_alerts: [] }
  - interval: 1m
    input_series:
      # Grace periods of an hour, three days and 15 days begin after two healthy minutes.
      - series: 'dstack_cluster_service_remaining_seconds{instance="node1",cause="chain",subject="member"}'
        values: "_x2 3540-60x7 stale"
      - series: 'dstack_cluster_service_remaining_seconds{instance="node2",cause="chain",subject="member"}'
        values: "_x2 259140-60x7 stale"
      - series: 'dstack_cluster_service_remaining_seconds{instance="node2",cause="tcb",subject="a1"}'
        values: "_x2 1296000-60x7 stale"
      - series: 'dstack_cluster_service_remaining_seconds{instance="node2",cause="collateral",subject="model"}'
        values: "_x2 259200-60x7 stale"
      # Two short outages of the chain, and one of the PCCS while the collateral has a month left.
      - series: 'dstack_cluster_service_remaining_seconds{instance="node3",cause="chain",subject="member"}'
        values: "3540-60x3 stale 3540-60x3 stale"
      - series: 'dstack_cluster_service_remaining_seconds{instance="node3",cause="collateral",subject="model"}'
        values: "2592000-60x12"
    alert_rule_test:
      - { eval_time: 1m, alertname: ServiceEndsSoon, exp_alerts: [] }
      - { eval_time: 6m, alertname: ServiceEndsSoon, exp_alerts: [] }
      - eval_time: 7m
        alertname: ServiceEndsSoon
        exp_alerts:
          - exp_labels: { severity: critical, instance: node1, cause: chain, subject: member }
            exp_annotations:
              summary: "Time left at node1 (chain, member): 54m 0s"
              description: Then apps or members are refused. `dstack-cluster doctor` names the endpoints to repair, or the machines to update.
          - exp_labels: { severity: critical, instance: node2, cause: chain, subject: member }
            exp_annotations:
              summary: "Time left at node2 (chain, member): 2d 23h 54m 0s"
              description: Then apps or members are refused. `dstack-cluster doctor` names the endpoints to repair, or the machines to update.
          - exp_labels: { severity: critical, instance: node2, cause: tcb, subject: a1 }
            exp_annotations:
              summary: "Time left at node2 (tcb, a1): 14d 23h 55m 0s"
              description: Then apps or members are refused. `dstack-cluster doctor` names the endpoints to repair, or the machines to update.
          - exp_labels: { severity: critical, instance: node2, cause: collateral, subject: model }
            exp_annotations:
              summary: "Time left at node2 (collateral, model): 2d 23h 55m 0s"
              description: Then apps or members are refused. `dstack-cluster doctor` names the endpoints to repair, or the machines to update.
      - { eval_time: 10m, alertname: ServiceEndsSoon, exp_alerts: [] }
