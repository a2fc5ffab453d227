# Like rules.yaml, for histories of hours or days. They would take minutes at its evaluation interval.
rule_files: [../../compose/monitoring/rules.yaml]
evaluation_interval: 30m
tests:
  - interval: 5m
    input_series:
      # The first backup comes after 25 hours, and node2 never learns of the second one.
      - series: 'dstack_cluster_last_backup_timestamp_seconds{job="dstack-cluster",instance="node1"}'
        values: "0x299 90000x383 205200x12"
      - series: 'dstack_cluster_last_backup_age_seconds{job="dstack-cluster",instance="node1"}'
        values: "_x300 0+300x383 0+300x12"
      - series: 'dstack_cluster_last_backup_age_seconds{job="dstack-cluster",instance="node2"}'
        values: "_x300 0+300x396"
    alert_rule_test:
      - { eval_time: 23h, alertname: NeverBackedUp, exp_alerts: [] }
      - eval_time: 24h30m
        alertname: NeverBackedUp
        exp_alerts:
          - exp_labels: { severity: warning, job: dstack-cluster }
            exp_annotations:
              summary: The cluster has run for a day without a backup
              description: Run `dstack-cluster backup`, or let the members write backups by a schedule.
      - { eval_time: 26h, alertname: NeverBackedUp, exp_alerts: [] }
      - { eval_time: 54h, alertname: BackupOld, exp_alerts: [] }
      - eval_time: 56h
        alertname: BackupOld
        exp_alerts:
          - exp_labels: { severity: warning, job: dstack-cluster }
            exp_annotations:
              summary: The last backup is 1d 7h 0m 0s old
              description: Run `dstack-cluster backup`. If backups are scheduled, `backup.failure` in each member's /status gives the cause.
      - { eval_time: 57h30m, alertname: BackupOld, exp_alerts: [] }
  - interval: 5m
    input_series:
      - series: 'dstack_cluster_backup_incomplete{job="dstack-cluster",instance="node1"}'
        values: "1x13 0x12"
    alert_rule_test:
      - eval_time: 1h
        alertname: BackupIncomplete
        exp_alerts:
          - exp_labels: { severity: warning, job: dstack-cluster }
            exp_annotations:
              summary: The newest backup lacks values or uploaded files
              description: Start all members, and back up again. `dstack-cluster backup` names what is still missing.
      - { eval_time: 2h, alertname: BackupIncomplete, exp_alerts: [] }
  - interval: 5m
    input_series:
      - series: 'dstack_cluster_backup_pruning_failed{job="dstack-cluster",instance="node1"}'
        values: "1x13 0x12"
    alert_rule_test:
      - eval_time: 1h
        alertname: BackupsNotPruned
        exp_alerts:
          - exp_labels: { severity: warning, job: dstack-cluster }
            exp_annotations:
              summary: Old backups could not be deleted
              description: Look at `backup.pruneFailure` in each member's /status for the cause.
      - { eval_time: 2h, alertname: BackupsNotPruned, exp_alerts: [] }
  - interval: 1m
    input_series:
      - series: dstack_cluster_wallet_balance_coins{job="c", instance="node1"}
        values: 5000-1x420
      - series: dstack_cluster_wallet_balance_coins{job="c", instance="node2"}
        values: 50000-1x420
    alert_rule_test:
      - eval_time: 7h
        alertname: WalletDraining
        exp_alerts:
          - exp_labels: { severity: warning, job: c, instance: node1 }
            exp_annotations:
              summary: The wallet of node1 will be empty within a week
              description: Send funds to `node.wallet` in its /status. If apps' anchors spend too much, lower APP_ANCHORS_PER_DAY.
  - interval: 5m
    input_series:
      # Only the holder's member is scraped. The holder catches up after 25 hours.
      - series: dstack_cluster_members_on_other_code{job="c", instance="bob1"}
        values: 4x300 0x24
    alert_rule_test:
      - { eval_time: 23h, alertname: MembersRunDifferentCode, exp_alerts: [] }
      - eval_time: 24h30m
        alertname: MembersRunDifferentCode
        exp_alerts:
          - exp_labels: { severity: warning, job: c }
            exp_annotations:
              summary: Members have run different code for a day
              description: "`dstack-cluster doctor` names who is behind. A holder runs `git pull` and `join --vmm`, or the owner evicts it with `deploy --prune`."
      - { eval_time: 26h, alertname: MembersRunDifferentCode, exp_alerts: [] }
