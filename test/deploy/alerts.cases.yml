# Cases for `promtool test rules`: each alert fires once something is wrong, and not before. alerts.test.ts runs them.
rule_files:
  - alerts.yml
evaluation_interval: 15s

tests:
  - name: A healthy cluster raises no alert, even with a server restart and a retried run
    interval: 15s
    input_series:
      - series: 'carillon_cluster_info{job="carillon", instance="s1:8080", cluster_name="prod", kind="server"}'
        values: 1x80
      - series: 'carillon_cluster_info{job="carillon", instance="s2:8080", cluster_name="prod", kind="server"}'
        values: 1x80
      - series: 'up{job="carillon", instance="s1:8080"}'
        values: 1x80
      - series: 'carillon_raft_leader{job="carillon", instance="s1:8080"}'
        values: 1x80
      - series: 'carillon_raft_leader{job="carillon", instance="s2:8080"}'
        values: 0x80
      - series: 'carillon_raft_term{job="carillon", instance="s1:8080"}'
        values: 1x40 2x39
      - series: 'carillon_raft_commit_index{job="carillon", instance="s1:8080"}'
        values: 1000+500x80
      - series: 'carillon_raft_applied_index{job="carillon", instance="s2:8080"}'
        values: 1000+500x80
      - series: 'carillon_nats_connected{job="carillon", instance="s1:8080", connection="raft"}'
        values: 1x80
      - series: 'carillon_server_runs_total{job="carillon", instance="s1:8080", outcome="succeeded"}'
        values: 0+3x80
      - series: 'carillon_server_runs_total{job="carillon", instance="s1:8080", outcome="failed"}'
        values: 7x40 0x39
      - series: 'carillon_server_fires_total{job="carillon", instance="s1:8080", outcome="skipped", reason="overlap"}'
        values: 0+1x80
      - series: 'carillon_server_fires_total{job="carillon", instance="s1:8080", outcome="missed", reason="no-target"}'
        values: 2x80
      - series: 'carillon_executions_total{job="carillon", instance="s1:8080", outcome="failed"}'
        values: 0+1x80
      - series: 'carillon_slots{job="carillon", instance="s1:8080", state="free"}'
        values: 0x80
      - series: 'carillon_slots{job="carillon", instance="s1:8080", state="used"}'
        values: 0x80
      - series: 'carillon_node_up{job="carillon", instance="s1:8080", node_name="a1", kind="agent", version="0.9.0"}'
        values: 1x80
      - series: 'carillon_job_status{job="carillon", instance="s1:8080", job_name="backup", status="success"}'
        values: 1x80
      - series: 'carillon_messages_due{job="carillon", instance="s1:8080"}'
        values: 5x80
      - series: 'carillon_oldest_message_seconds{job="carillon", instance="s1:8080"}'
        values: 0 1 0 0 90 2x75
      - series: 'carillon_oldest_pending_run_seconds{job="carillon", instance="s1:8080"}'
        values: 0+15x38 0x40
      - series: 'carillon_queue_runs{job="carillon", instance="s1:8080", job_name="mail", state="waiting"}'
        values: 700x80
      - series: 'carillon_queue_workers{job="carillon", instance="s1:8080", job_name="mail"}'
        values: 0x15 2x64
      - series: 'carillon_queue_paused{job="carillon", instance="s1:8080", job_name="mail"}'
        values: 0x80
      - series: 'carillon_queue_max_backlog{job="carillon", instance="s1:8080", job_name="mail"}'
        values: 1000x80
      - series: 'carillon_queue_dropped_failures_total{job="carillon", instance="s1:8080", job_name="mail", reason="age"}'
        values: 7x80
      - series: 'carillon_queue_runs{job="carillon", instance="s1:8080", job_name="held", state="waiting"}'
        values: 5x80
      - series: 'carillon_queue_workers{job="carillon", instance="s1:8080", job_name="held"}'
        values: 0x80
      - series: 'carillon_queue_paused{job="carillon", instance="s1:8080", job_name="held"}'
        values: 1x80
      - series: 'carillon_messages_undelivered_total{job="carillon", instance="s1:8080"}'
        values: 7x80
      - series: 'carillon_backup_late_seconds{job="carillon", instance="s1:8080"}'
        values: 0x40 0+15x39
      - series: 'carillon_disk_free_bytes{job="carillon", instance="s1:8080"}'
        values: 5e9x80
      - series: 'carillon_disk_free_files{job="carillon", instance="s1:8080"}'
        values: 5e6x80
      - series: 'carillon_clock_ahead_seconds{job="carillon", instance="s1:8080"}'
        values: 0x80
      - series: 'carillon_outbox_entries{job="carillon", instance="s1:8080"}'
        values: 12x80
      - series: 'carillon_thread_up{job="carillon", instance="s1:8080", thread="consensus"}'
        values: 1x80
      - series: 'carillon_invalid_frames_total{job="carillon", instance="s1:8080", thread="main", reason="boot"}'
        values: 0+1x80
      - series: 'carillon_requests_total{job="carillon", instance="s1:8080", operation="put-job", status="409"}'
        values: 0+1x80
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples: []

  - name: A failed run raises one alert, although every server reports it
    interval: 15s
    input_series:
      - series: 'carillon_cluster_info{job="carillon", instance="s1:8080", cluster_name="prod", kind="server"}'
        values: 1x80
      - series: 'carillon_cluster_info{job="carillon", instance="s2:8080", cluster_name="prod", kind="server"}'
        values: 1x80
      - series: 'carillon_server_runs_total{job="carillon", instance="s1:8080", outcome="failed"}'
        values: 0x10 1x60
      - series: 'carillon_server_runs_total{job="carillon", instance="s2:8080", outcome="failed"}'
        values: 0x10 1x60
      - series: 'carillon_server_runs_total{job="carillon", instance="s1:8080", outcome="partially-failed"}'
        values: 0x70
      - series: 'carillon_raft_leader{job="carillon", instance="s1:8080"}'
        values: 1x70
    alert_rule_test:
      - alertname: CarillonRunFailed
        eval_time: 2m
        exp_alerts: []
      - alertname: CarillonRunFailed
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, job: carillon, cluster_name: prod, outcome: failed }
            exp_annotations:
              summary: 1 runs ended as failed in the last 10 minutes
              description: "Runs failed after all retries. `carillon run failures` lists them with their exit code and last output line."
              runbook: docs/operations.md#daily-checks
      - alertname: CarillonRunFailed
        eval_time: 15m
        exp_alerts: []

  - name: The alert for missed runs gives the reason, whichever server was the leader
    interval: 15s
    input_series:
      - series: 'carillon_cluster_info{job="carillon", instance="s1:8080", cluster_name="prod", kind="server"}'
        values: 1x80
      - series: 'carillon_cluster_info{job="carillon", instance="s2:8080", cluster_name="prod", kind="server"}'
        values: 1x80
      - series: 'carillon_server_fires_total{job="carillon", instance="s1:8080", outcome="missed", reason="no-target"}'
        values: 0x10 3x30
      - series: 'carillon_server_fires_total{job="carillon", instance="s2:8080", outcome="missed", reason="no-target"}'
        values: 0x10 3x30
      - series: 'carillon_raft_leader{job="carillon", instance="s1:8080"}'
        values: 1x40
    promql_expr_test:
      - expr: ALERTS
        eval_time: 5m
        exp_samples:
          - labels: ALERTS{alertname="CarillonTimeMissed", alertstate="firing", cluster_name="prod", job="carillon", reason="no-target", severity="warning"}
            value: 1

  - name: There is no leader for more than half a minute
    interval: 15s
    input_series:
      - series: 'carillon_cluster_info{job="carillon", instance="s1:8080", cluster_name="prod", kind="server"}'
        values: 1x80
      - series: 'carillon_cluster_info{job="carillon", instance="s2:8080", cluster_name="prod", kind="server"}'
        values: 1x80
      - series: 'carillon_raft_leader{job="carillon", instance="s1:8080"}'
        values: 1x3 0x30
      - series: 'carillon_raft_leader{job="carillon", instance="s2:8080"}'
        values: 0x34
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - labels: ALERTS{alertname="CarillonNoLeader", alertstate="firing", cluster_name="prod", job="carillon", severity="critical"}
            value: 1

  - name: Two healthy clusters share a scrape job, one with a long log and many old failures
    interval: 15s
    input_series:
      - series: 'carillon_cluster_info{job="carillon", instance="p1:8080", cluster_name="prod", kind="server"}'
        values: 1x40
      - series: 'carillon_raft_leader{job="carillon", instance="p1:8080"}'
        values: 1x40
      - series: 'carillon_raft_commit_index{job="carillon", instance="p1:8080"}'
        values: 900000+1x40
      - series: 'carillon_raft_applied_index{job="carillon", instance="p1:8080"}'
        values: 900000+1x40
      - series: 'carillon_cluster_info{job="carillon", instance="t1:8080", cluster_name="test", kind="server"}'
        values: 1x40
      - series: 'carillon_raft_leader{job="carillon", instance="t1:8080"}'
        values: 1x40
      - series: 'carillon_raft_commit_index{job="carillon", instance="t1:8080"}'
        values: 40+1x40
      - series: 'carillon_raft_applied_index{job="carillon", instance="t1:8080"}'
        values: 40+1x40
      - series: 'carillon_messages_undelivered_total{job="carillon", instance="p1:8080"}'
        values: 70x40
    promql_expr_test:
      - expr: ALERTS
        eval_time: 10m
        exp_samples: []

  - name: Two clusters share a scrape job; one loses its leader and a notification, the other all its servers
    interval: 15s
    input_series:
      - series: 'carillon_cluster_info{job="carillon", instance="p1:8080", cluster_name="prod", kind="server"}'
        values: 1x40
      - series: 'carillon_raft_leader{job="carillon", instance="p1:8080"}'
        values: 1x40
      - series: 'carillon_messages_undelivered_total{job="carillon", instance="p1:8080"}'
        values: 70x40
      - series: 'carillon_cluster_info{job="carillon", instance="t1:8080", cluster_name="test", kind="server"}'
        values: 1x40
      - series: 'carillon_raft_leader{job="carillon", instance="t1:8080"}'
        values: 1x8 0x31
      - series: 'carillon_messages_undelivered_total{job="carillon", instance="t1:8080"}'
        values: 0x8 1x31
      - series: 'carillon_cluster_info{job="carillon", instance="g1:8080", cluster_name="gone", kind="server"}'
        values: 1x8
      - series: 'carillon_raft_leader{job="carillon", instance="g1:8080"}'
        values: 1x8
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: ALERTS{alertname="CarillonMessagesLost", alertstate="firing", cluster_name="test", job="carillon", severity="warning"}
            value: 1
          - labels: ALERTS{alertname="CarillonNoLeader", alertstate="firing", cluster_name="gone", job="carillon", severity="critical"}
            value: 1
          - labels: ALERTS{alertname="CarillonNoLeader", alertstate="firing", cluster_name="test", job="carillon", severity="critical"}
            value: 1

  - name: Lost NATS messages raise alerts, unless their job forbids overlap or is disabled
    interval: 15s
    input_series:
      - series: 'carillon_nats_messages_dropped_total{job="carillon", instance="s1:8080", reason="buffer-full"}'
        values: 0x20 1x20
      - series: 'carillon_nats_messages_dropped_total{job="carillon", instance="s1:8080", reason="overlap"}'
        values: 0+1x40
      - series: 'carillon_nats_messages_dropped_total{job="carillon", instance="s1:8080", reason="disabled"}'
        values: 0+1x40
      - series: 'carillon_nats_messages_buffered{job="carillon", instance="s1:8080"}'
        values: 10000x40
      - series: 'carillon_nats_messages_buffered{job="carillon", instance="s2:8080"}'
        values: 0x28 90000x4 0x7
      - series: 'carillon_nats_streams_failing{job="carillon", instance="s1:8080"}'
        values: 1x40
      - series: 'carillon_nats_subject_disconnects_total{job="carillon", instance="s1:8080"}'
        values: 0x20 1x20
    promql_expr_test:
      - expr: count by (alertname, instance, reason) (ALERTS{alertstate="firing", alertname=~"CarillonNats.*"})
        eval_time: 8m
        exp_samples:
          - labels: '{alertname="CarillonNatsMessagesDropped", instance="s1:8080", reason="buffer-full"}'
            value: 1
          - labels: '{alertname="CarillonNatsMessagesWait", instance="s1:8080"}'
            value: 1
          - labels: '{alertname="CarillonNatsStreamFails", instance="s1:8080"}'
            value: 1
          - labels: '{alertname="CarillonNatsSubjectsInterrupted", instance="s1:8080"}'
            value: 1

  - name: All servers are gone
    interval: 15s
    input_series:
      - series: 'up{job="carillon", instance="s1:8080"}'
        values: 0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - labels: '{alertname="CarillonNoLeader"}'
            value: 1
          - labels: '{alertname="CarillonNodeDown"}'
            value: 1

  - name: A broken link raises one alert however many servers report it, and a reboot raises none
    interval: 15s
    input_series:
      - series: 'carillon_cluster_info{job="carillon", instance="s1:8080", cluster_name="prod", kind="server"}'
        values: 1x80
      - series: 'carillon_cluster_info{job="carillon", instance="s2:8080", cluster_name="prod", kind="server"}'
        values: 1x80
      - series: 'carillon_link_broken{job="carillon", instance="s1:8080", from="s2", to="s3", cause="port", address="s3:6280"}'
        values: 1x80
      - series: 'carillon_link_broken{job="carillon", instance="s2:8080", from="s2", to="s3", cause="port", address="s3:6280"}'
        values: 1x80
      - series: 'carillon_link_broken{job="carillon", instance="s1:8080", from="a1", cause="one-server", address="s2:4280"}'
        values: 1x80
      - series: 'carillon_link_broken{job="carillon", instance="s1:8080", from="s1", to="s3", cause="port", address="s3:6280"}'
        values: _x14 1x8 stale
    alert_rule_test:
      - eval_time: 4m
        alertname: CarillonLinkBroken
      - eval_time: 9m
        alertname: CarillonLinkBroken
        exp_alerts:
          - exp_labels:
              {
                job: carillon,
                cluster_name: prod,
                severity: warning,
                from: s2,
                to: s3,
                cause: port,
                address: "s3:6280",
              }
            exp_annotations:
              summary: "s2 cannot reach s3: port s3:6280"
              description: "The loss of a server may interrupt jobs. `carillon cluster status` shows the port or certificate at fault."
              runbook: docs/troubleshooting.md#broken-links
          - exp_labels:
              { job: carillon, cluster_name: prod, severity: warning, from: a1, cause: one-server, address: "s2:4280" }
            exp_annotations:
              summary: "a1 cannot reach a second server: one-server s2:4280"
              description: "The loss of a server may interrupt jobs. `carillon cluster status` shows the port or certificate at fault."
              runbook: docs/troubleshooting.md#broken-links

  - name: Simultaneous failures each raise their own alert
    interval: 15s
    input_series:
      - series: 'carillon_cluster_info{job="carillon", instance="a1:8080", cluster_name="prod", kind="agent"}'
        values: 1x80
      - series: 'carillon_cluster_info{job="carillon", instance="s1:8080", cluster_name="prod", kind="server"}'
        values: 1x80
      - series: 'carillon_cluster_info{job="carillon", instance="s2:8080", cluster_name="prod", kind="server"}'
        values: 1x80
      - series: 'up{job="carillon", instance="old:8080"}'
        values: 1x80
      - series: 'up{job="carillon", instance="a1:8080"}'
        values: 0x80
      - series: 'carillon_raft_leader{job="carillon", instance="s1:8080"}'
        values: 0x80
      - series: 'carillon_raft_term{job="carillon", instance="s1:8080"}'
        values: 1+1x80
      - series: 'carillon_raft_commit_index{job="carillon", instance="s1:8080"}'
        values: 20000x80
      - series: 'carillon_raft_applied_index{job="carillon", instance="s1:8080"}'
        values: 20000x80
      - series: 'carillon_raft_applied_index{job="carillon", instance="s2:8080"}'
        values: 5000x80
      - series: 'carillon_nats_connected{job="carillon", instance="s1:8080", connection="raft"}'
        values: 0x80
      - series: 'carillon_server_runs_total{job="carillon", instance="s1:8080", outcome="partially-failed"}'
        values: 0+1x80
      - series: 'carillon_server_fires_total{job="carillon", instance="s1:8080", outcome="missed", reason="shed"}'
        values: 0+1x80
      - series: 'carillon_executions_total{job="carillon", instance="s1:8080", outcome="lost"}'
        values: 0+1x80
      - series: 'carillon_slots{job="carillon", instance="s1:8080", state="free"}'
        values: 0x80
      - series: 'carillon_slots{job="carillon", instance="s1:8080", state="used"}'
        values: 32x80
      - series: 'carillon_damaged{job="carillon", instance="s1:8080", part="state"}'
        values: 1+0x80
      - series: 'carillon_state_comparisons_total{job="carillon", instance="s1:8080", outcome="different"}'
        values: 0+1x80
      - series: 'carillon_servers_removed_total{job="carillon", instance="s1:8080"}'
        values: 0+1x80
      - series: 'carillon_quarantined_jobs{job="carillon", instance="s1:8080"}'
        values: 1x80
      - series: 'carillon_internal_errors_total{job="carillon", instance="s1:8080"}'
        values: 0+1x80
      - series: 'carillon_outbox_entries{job="carillon", instance="s1:8080"}'
        values: 4000x80
      - series: 'carillon_backup_late_seconds{job="carillon", instance="s1:8080"}'
        values: 3000+15x80
      - series: 'carillon_calendar_remaining_seconds{job="carillon", instance="s1:8080", calendar="holidays"}'
        values: 2592600-15x80
      - series: 'carillon_disk_free_bytes{job="carillon", instance="s1:8080"}'
        values: 9e7x80
      - series: 'carillon_node_up{job="carillon", instance="s1:8080", node_name="a1", kind="agent", version="0.9.0"}'
        values: 0x80
      - series: 'carillon_job_status{job="carillon", instance="s1:8080", job_name="backup", status="failed"}'
        values: 1x80
      - series: 'carillon_oldest_message_seconds{job="carillon", instance="s1:8080"}'
        values: 0+15x80
      - series: 'carillon_oldest_pending_run_seconds{job="carillon", instance="s1:8080"}'
        values: 0+15x80
      - series: 'carillon_queue_runs{job="carillon", instance="s1:8080", job_name="mail", state="waiting"}'
        values: 700x80
      - series: 'carillon_queue_runs{job="carillon", instance="s1:8080", job_name="mail", state="delayed"}'
        values: 200x80
      - series: 'carillon_job_attention{job="carillon", instance="s1:8080", job_name="mail", kind="failing-attempts"}'
        values: 7x80
      - series: 'carillon_job_attention{job="carillon", instance="s1:8080", job_name="mail", kind="unretried-failures"}'
        values: 7x80
      - series: 'carillon_job_attention{job="carillon", instance="s1:8080", job_name="mail", kind="growing-backlog"}'
        values: 7x80
      - series: 'carillon_job_attention{job="carillon", instance="s1:8080", job_name="mail", kind="failed-workflow"}'
        values: 7x80
      - series: 'carillon_queue_workers{job="carillon", instance="s1:8080", job_name="mail"}'
        values: 0x80
      - series: 'carillon_queue_paused{job="carillon", instance="s1:8080", job_name="mail"}'
        values: 0x80
      - series: 'carillon_queue_max_backlog{job="carillon", instance="s1:8080", job_name="mail"}'
        values: 1000x80
      - series: 'carillon_queue_dropped_failures_total{job="carillon", instance="s1:8080", job_name="mail", reason="limit"}'
        values: 0+1x80
      - series: 'carillon_messages_undelivered_total{job="carillon", instance="s1:8080"}'
        values: 0+1x80
      - series: 'carillon_raft_fsync_seconds_bucket{job="carillon", instance="s1:8080", le="0.05"}'
        values: 0x80
      - series: 'carillon_raft_fsync_seconds_bucket{job="carillon", instance="s1:8080", le="0.1"}'
        values: 0+9x80
      - series: 'carillon_raft_fsync_seconds_bucket{job="carillon", instance="s1:8080", le="+Inf"}'
        values: 0+9x80
      - series: 'carillon_clock_ahead_seconds{job="carillon", instance="s1:8080"}'
        values: -12x80
      - series: 'carillon_logged_time_ahead_seconds{job="carillon", instance="s1:8080"}'
        values: 86400x80
      - series: 'carillon_thread_up{job="carillon", instance="s1:8080", thread="consensus"}'
        values: 0x80
      - series: 'carillon_invalid_frames_total{job="carillon", instance="s1:8080", thread="main", reason="mac"}'
        values: 0+1x80
      - series: 'carillon_invalid_frames_total{job="carillon", instance="s1:8080", thread="main", reason="replay"}'
        values: 0+1x80
      - series: 'carillon_unsent_frames_total{job="carillon", instance="s1:8080", thread="main", reason="congested"}'
        values: 0+1x80
      - series: 'carillon_oversized_frames_total{job="carillon", instance="s1:8080", thread="main"}'
        values: 0+1x80
      - series: 'carillon_requests_total{job="carillon", instance="s1:8080", door="http", operation="put-job", status="503"}'
        values: 0+1x80
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="CarillonBackupLate"}'
            value: 1
          - labels: '{alertname="CarillonCalendarEnding"}'
            value: 1
          - labels: '{alertname="CarillonClockWasAhead"}'
            value: 1
          - labels: '{alertname="CarillonClockWrong"}'
            value: 1
          - labels: '{alertname="CarillonDiskFull"}'
            value: 1
          - labels: '{alertname="CarillonDiskLow"}'
            value: 1
          - labels: '{alertname="CarillonDiskSlow"}'
            value: 1
          - labels: '{alertname="CarillonElections"}'
            value: 1
          - labels: '{alertname="CarillonForeignNode"}'
            value: 1
          - labels: '{alertname="CarillonJobFailing"}'
            value: 1
          - labels: '{alertname="CarillonMessageRepeated"}'
            value: 1
          - labels: '{alertname="CarillonMessageTooLarge"}'
            value: 1
          - labels: '{alertname="CarillonNatsGone"}'
            value: 1
          - labels: '{alertname="CarillonNatsSlow"}'
            value: 1
          - labels: '{alertname="CarillonNoLeader"}'
            value: 1
          - labels: '{alertname="CarillonNodeFailed"}'
            value: 1
          - labels: '{alertname="CarillonNodeDown"}'
            value: 1
          - labels: '{alertname="CarillonNodeUnnamed"}'
            value: 1
          - labels: '{alertname="CarillonQueueDropsFailures"}'
            value: 1
          - labels: '{alertname="CarillonQueueNearlyFull"}'
            value: 1
          - labels: '{alertname="CarillonQueueWithoutWorkers"}'
            value: 1
          - labels: '{alertname="CarillonResultsWait"}'
            value: 1
          - labels: '{alertname="CarillonRunFailed"}'
            value: 1
          - labels: '{alertname="CarillonRunsWait"}'
            value: 1
          - labels: '{alertname="CarillonServerBehind"}'
            value: 1
          - labels: '{alertname="CarillonServerErrors"}'
            value: 1
          - labels: '{alertname="CarillonServerRemoved"}'
            value: 1
          - labels: '{alertname="CarillonSlotsFull"}'
            value: 1
          - labels: '{alertname="CarillonDataDamaged"}'
            value: 1
          - labels: '{alertname="CarillonStateDiffers"}'
            value: 1
          - labels: '{alertname="CarillonJobQuarantined"}'
            value: 1
          - labels: '{alertname="CarillonInternalError"}'
            value: 1
          - labels: '{alertname="CarillonThreadStuck"}'
            value: 1
          - labels: '{alertname="CarillonTimeMissed"}'
            value: 1
          - labels: '{alertname="CarillonWorkLost"}'
            value: 1
          - labels: '{alertname="CarillonMessagesWait"}'
            value: 1
          - labels: '{alertname="CarillonMessagesLost"}'
            value: 1
          - labels: '{alertname="CarillonAttemptsFailing"}'
            value: 1
          - labels: '{alertname="CarillonFailuresUnretried"}'
            value: 1
          - labels: '{alertname="CarillonQueueBehind"}'
            value: 1
          - labels: '{alertname="CarillonWorkflowFailed"}'
            value: 1
