# Prometheus alert rules: add this file to `rule_files`. The scrape job must be named `carillon`. It may cover several
# clusters, which `carillon_cluster_info` tells apart. Upgrade all nodes before loading this file.
# The thresholds are a starting point. docs/reference/alerts.md lists the alerts with their runbooks.
#
# `increase()` misses what a node counts before its first scrape. While a process is younger than a rule's window, the rule
# therefore takes the counter's whole value.
groups:
  - name: carillon-jobs
    rules:
      - alert: CarillonRunFailed
        expr: max by (job, cluster_name, outcome) ((carillon_server_runs_total{outcome=~"failed|partially-failed"} > 0 and on (job, instance) time() - process_start_time_seconds < 600 or increase(carillon_server_runs_total{outcome=~"failed|partially-failed"}[10m])) * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | printf "%.0f" }} runs ended as {{ $labels.outcome }} in the last 10 minutes'
          description: "Runs failed after all retries. `carillon run failures` lists them with their exit code and last output line."
          runbook: docs/operations.md#daily-checks

      - alert: CarillonJobFailing
        expr: max by (job, cluster_name, job_name, status) (carillon_job_status{status=~"failed|partially_failed"} * on (job, instance) group_left (cluster_name) carillon_cluster_info) == 1
        labels:
          severity: warning
        annotations:
          summary: "The last run of {{ $labels.job_name }} ended as {{ $labels.status }}"
          description: "Fires until a run of the job succeeds. Covers only the jobs selected by `job-metrics`."
          runbook: docs/operations.md#daily-checks

      - alert: CarillonTimeMissed
        expr: max by (job, cluster_name, reason) ((carillon_server_fires_total{outcome="missed"} > 0 and on (job, instance) time() - process_start_time_seconds < 600 or increase(carillon_server_fires_total{outcome="missed"}[10m])) * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | printf "%.0f" }} scheduled runs were missed: {{ $labels.reason }}'
          description: "Jobs did not run when they were due. `carillon job missed` lists them, and `carillon job why` gives details."
          runbook: docs/troubleshooting.md#a-job-did-not-run

      - alert: CarillonRunsWait
        expr: max by (job, cluster_name) (carillon_oldest_pending_run_seconds * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 600
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A run has been queued for {{ $value | humanizeDuration }}"
          description: "No node has a free slot for the run, or a limit has too few units. `carillon run list --active` shows queued runs."
          runbook: docs/troubleshooting.md#a-job-did-not-run

      - alert: CarillonAttemptsFailing
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="failing-attempts"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Most attempts of {{ $labels.job_name }} are failing"
          description: "Its runs are still being retried. `carillon queue failures` groups them by error."
          runbook: docs/on-call.md#what-needs-attention

      - alert: CarillonFailuresUnretried
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="unretried-failures"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job_name }} has {{ $value }} failed runs to retry or discard"
          description: "They have used up their retries. `carillon queue failures` groups them by error."
          runbook: docs/on-call.md#what-needs-attention

      - alert: CarillonQueueBehind
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="growing-backlog"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job_name }} is behind, with {{ $value }} waiting runs"
          description: "Its backlog is growing, or drains too slowly. `carillon queue show` says what the oldest run is waiting for."
          runbook: docs/on-call.md#what-needs-attention

      - alert: CarillonWorkflowFailed
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="failed-workflow"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The latest run of workflow {{ $labels.job_name }} failed"
          description: "Fires until it is retried, or a run for the same or a later time succeeds. `carillon run failures` shows the step."
          runbook: docs/on-call.md#what-needs-attention

      - alert: CarillonQueueWithoutWorkers
        expr: max by (job, cluster_name, job_name) ((carillon_queue_runs{state="waiting"} > 0 and on (job, instance, job_name) (carillon_queue_workers + carillon_queue_paused == 0)) * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Queue {{ $labels.job_name }} has {{ $value }} waiting runs and no worker"
          description: "No worker has been connected for five minutes, and the queue is not paused. The runs wait until one connects."
          runbook: docs/monitoring.md#queues

      - alert: CarillonQueueNearlyFull
        expr: max by (job, cluster_name, job_name) (sum without (state) (carillon_queue_runs{state=~"waiting|delayed"}) / carillon_queue_max_backlog * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 0.8
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Queue {{ $labels.job_name }} has reached {{ $value | humanizePercentage }} of its max_backlog"
          description: "At 100%, new runs are rejected. `carillon queue show` says what the oldest run is waiting for."
          runbook: docs/monitoring.md#queues

      - alert: CarillonQueueDropsFailures
        expr: increase(max by (job, cluster_name, job_name, reason) (carillon_queue_dropped_failures_total * on (job, instance) group_left (cluster_name) carillon_cluster_info)[10m:]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Queue {{ $labels.job_name }} has deleted failed runs that nobody retried or discarded"
          description: "They exceeded the queue's retention, by number or by age. `carillon queue list` shows how many remain."
          runbook: docs/monitoring.md#queues

      - alert: CarillonMessagesWait
        expr: max by (job, cluster_name) (carillon_oldest_message_seconds * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 600
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A notification has been undelivered for {{ $value | humanizeDuration }}"
          description: "A notification channel is failing, so job failures may go unnoticed. `carillon notification list` shows why."
          runbook: docs/notifications.md#rules

      - alert: CarillonMessagesLost
        expr: increase(max by (job, cluster_name) (carillon_messages_undelivered_total * on (job, instance) group_left (cluster_name) carillon_cluster_info)[1h:]) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | printf "%.0f" }} notifications were abandoned in the last hour'
          description: "Notifications could not be delivered. `carillon notification list` shows the recipients and errors."
          runbook: docs/notifications.md#rules

      - alert: CarillonWorkLost
        expr: sum by (job, cluster_name) ((carillon_executions_total{outcome="lost"} > 0 and on (job, instance) time() - process_start_time_seconds < 600 or increase(carillon_executions_total{outcome="lost"}[10m])) * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | printf "%.0f" }} attempts were lost with their nodes'
          description: "Nodes died while running jobs. Only jobs with `on_lost: retry` are retried."
          runbook: docs/operations.md#failure-modes

      - alert: CarillonSlotsFull
        expr: carillon_slots{state="free"} == 0 and on (job, instance) carillon_slots{state="used"} > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has had no free slot for 10 minutes"
          description: "Runs are waiting for a slot. Add agents, raise `slots`, or look for hung jobs."
          runbook: docs/troubleshooting.md#a-job-hangs

  - name: carillon-cluster
    rules:
      - alert: CarillonNoLeader
        expr: group by (job, cluster_name) (last_over_time(carillon_cluster_info{kind="server"}[1d])) unless on (job, cluster_name) sum by (job, cluster_name) (carillon_raft_leader * on (job, instance) group_left (cluster_name) carillon_cluster_info) == 1 or absent(last_over_time(carillon_cluster_info{kind="server"}[1d]))
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "The cluster {{ $labels.cluster_name }} has no leader, or more than one server claims to lead"
          description: "No jobs are being scheduled. `carillon health` gives the reason; check NATS first. For a decommissioned cluster, the alert clears after a day."
          runbook: docs/troubleshooting.md#no-leader

      - alert: CarillonNodeDown
        expr: up{job="carillon"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          description: "Restart the node. If it is an agent, the jobs that need it cannot run. If it is one of three servers, another failure stops the cluster."
          runbook: docs/disaster-recovery.md#recovery-scenarios

      - alert: CarillonNodeUnnamed
        expr: up{job="carillon"} == 1 unless on (job, instance) carillon_cluster_info
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not report its cluster name"
          description: "Most alerts ignore this node. Upgrade it, or load the `alerts.yml` of its version."
          runbook: docs/monitoring.md#alerts

      - alert: CarillonNodeFailed
        expr: max by (job, cluster_name, node_name, kind, version) (carillon_node_up * on (job, instance) group_left (cluster_name) carillon_cluster_info) == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.node_name }} is unreachable"
          description: "The leader lost contact with the node, which did not shut down gracefully. Check its process and network, and restart it if it has stopped or hangs. The alert clears after a day even if the node does not return."
          runbook: docs/operations.md#failure-modes

      - alert: CarillonNatsGone
        expr: carillon_nats_connected == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is disconnected from NATS ({{ $labels.connection }})"
          description: "Jobs cannot be scheduled without NATS. `api` serves clients; the other connections link the nodes."
          runbook: docs/operations.md#failure-modes

      - alert: CarillonLinkBroken
        expr: max by (job, cluster_name, from, to, cause, address) (carillon_link_broken * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.from }} cannot reach {{ or $labels.to "a second server" }}: {{ $labels.cause }} {{ $labels.address }}'
          description: "The loss of a server may interrupt jobs. `carillon cluster status` shows the port or certificate at fault."
          runbook: docs/troubleshooting.md#broken-links

      - alert: CarillonNatsMessagesDropped
        expr: sum by (job, instance, reason) (carillon_nats_messages_dropped_total{reason!~"overlap|disabled"} > 0 and on (job, instance) time() - process_start_time_seconds < 600 or increase(carillon_nats_messages_dropped_total{reason!~"overlap|disabled"}[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} dropped NATS messages for jobs: {{ $labels.reason }}"
          description: "Messages on `nats_subjects` started no run. The server log shows the job and the error."
          runbook: docs/nats-triggers.md#bursts-and-dropped-messages

      - alert: CarillonNatsMessagesWait
        expr: carillon_nats_messages_buffered > 1000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is buffering {{ $value | printf "%.0f" }} NATS messages for jobs'
          description: "The cluster accepts runs more slowly than messages arrive. A restart of the server loses them. Add nodes or workers."
          runbook: docs/nats-triggers.md#bursts-and-dropped-messages

      - alert: CarillonNatsStreamFails
        expr: carillon_nats_streams_failing > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot consume the JetStream streams of {{ $value }} jobs"
          description: "Their messages stay in the stream, and start no runs. The server log shows the job and the cause."
          runbook: docs/nats-triggers.md#jetstream

      - alert: CarillonNatsStreamMessagesMissed
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="missed-messages"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Up to {{ $value }} stream messages started no run of {{ $labels.job_name }}"
          description: "Fires until they have run, are dismissed, or are a week old. `carillon job ranges` lists them with the cause."
          runbook: docs/nats-triggers.md#messages-without-a-run

      - alert: CarillonNatsStreamLag
        expr: max by (job, cluster_name, job_name, stream) (carillon_nats_stream_lag_messages * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 1000
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job_name }} is {{ $value }} messages behind stream {{ $labels.stream }}"
          description: "The stream's limits may delete them before they start runs. `carillon job why` gives the cause."
          runbook: docs/nats-triggers.md#jetstream

      - alert: CarillonNatsSubjectsInterrupted
        expr: (carillon_nats_subject_disconnects_total > 0 and on (job, instance) time() - process_start_time_seconds < 600 or increase(carillon_nats_subject_disconnects_total[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} was disconnected from NATS while subscribed to job subjects"
          description: "Messages may have been lost. Look for `Slow Consumer` in the NATS log."
          runbook: docs/nats-triggers.md#bursts-and-dropped-messages

      - alert: CarillonElections
        expr: max by (job, cluster_name) (changes(carillon_raft_term[10m]) * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 5
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster_name }} had {{ $value | printf "%.0f" }} leader elections in 10 minutes'
          description: "NATS is unstable, or disks or machines are too slow."
          runbook: docs/troubleshooting.md#no-leader

      - alert: CarillonServerBehind
        expr: max by (job, cluster_name) (carillon_raft_commit_index * on (job, instance) group_left (cluster_name) carillon_cluster_info) - on (job, cluster_name) group_right () (carillon_raft_applied_index * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 10000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is {{ $value | printf "%.0f" }} entries behind'
          description: "The server is too slow, or cannot reach the others. `carillon cluster status` shows its progress."
          runbook: docs/troubleshooting.md#no-leader

      - alert: CarillonStateDiffers
        expr: sum by (job, cluster_name) ((carillon_state_comparisons_total{outcome="different"} > 0 and on (job, instance) time() - process_start_time_seconds < 600 or increase(carillon_state_comparisons_total{outcome="different"}[10m])) * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 0
        labels:
          severity: critical
        annotations:
          summary: "Server states have diverged in {{ $labels.cluster_name }}"
          description: "The server logs show which server is wrong."
          runbook: docs/disaster-recovery.md#state-divergence

      - alert: CarillonDataDamaged
        expr: carillon_damaged == 1 or time() - carillon_damage_found_timestamp_seconds < 3600
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has found damaged data ({{ $labels.part }})"
          description: "Check its disk. carillon doctor shows whether a server has healed itself."
          runbook: docs/disaster-recovery.md#damaged-data

      - alert: CarillonJobQuarantined
        expr: max by (job, cluster_name) (carillon_quarantined_jobs * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} jobs of {{ $labels.cluster_name }} are quarantined"
          description: "They start no runs until they are released. `carillon run failures` lists them."
          runbook: docs/troubleshooting.md#a-job-is-quarantined

      - alert: CarillonInternalError
        expr: max by (job, cluster_name) ((carillon_internal_errors_total > 0 and on (job, instance) time() - process_start_time_seconds < 600 or increase(carillon_internal_errors_total[10m])) * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 0
        labels:
          severity: critical
        annotations:
          summary: "The scheduler of {{ $labels.cluster_name }} hit an internal error"
          description: "A change was rolled back, or the leader skipped a job. The server log has the stack trace."
          runbook: docs/troubleshooting.md#a-job-is-quarantined

      - alert: CarillonServerRemoved
        expr: sum by (job, cluster_name) ((carillon_servers_removed_total > 0 and on (job, instance) time() - process_start_time_seconds < 3600 or increase(carillon_servers_removed_total[1h])) * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 0
        labels:
          severity: warning
        annotations:
          summary: "The leader of {{ $labels.cluster_name }} removed a server that was unreachable for too long"
          description: "`remove-gone-after` removed it. Replace the server."
          runbook: docs/operations.md#add-and-remove-servers

      - alert: CarillonResultsWait
        expr: carillon_outbox_entries > 1000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} holds {{ $value | printf "%.0f" }} unacknowledged results'
          description: "Results are not reaching the leader. At 50,000 the node refuses work."
          runbook: docs/troubleshooting.md#no-leader

      - alert: CarillonBackupLate
        expr: max by (job, cluster_name) (carillon_backup_late_seconds * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 3600
        labels:
          severity: warning
        annotations:
          summary: "A backup of the cluster {{ $labels.cluster_name }} has been overdue for {{ $value | humanizeDuration }}"
          description: "Scheduled backups are not completing. The leader's log shows why."
          runbook: docs/backup.md#scheduled-backups

      - alert: CarillonCalendarEnding
        expr: min by (job, cluster_name, calendar) (carillon_calendar_remaining_seconds * on (job, instance) group_left (cluster_name) carillon_cluster_info) < 30 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The calendar {{ $labels.calendar }} of {{ $labels.cluster_name }} has no dates beyond the next 30 days"
          description: "After its last date, jobs run on holidays. Add later dates, or declare that none will follow."
          runbook: docs/schedules.md#when-a-calendar-ends

  - name: carillon-machines
    rules:
      - alert: CarillonExpiresSoon
        expr: min by (job, cluster_name, kind, name) ((carillon_expiry_timestamp_seconds{kind!="calendar"} and carillon_expiry_warning_timestamp_seconds <= time()) * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.name }} of {{ $labels.cluster_name }} is valid only until {{ $value | humanizeTimestamp }}"
          description: "A token, certificate or credential in use expires soon, or has expired. `carillon doctor` says how to replace it."
          runbook: docs/monitoring.md#expiry

      - alert: CarillonDiskFillingUp
        expr: carillon_disk_remaining_seconds > 0
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} runs low in about {{ $value | humanizeDuration }}"
          description: "Free space is falling steadily. `carillon cluster disk` shows which jobs use the most."
          runbook: docs/monitoring.md#disk-usage

      - alert: CarillonDiskLow
        expr: carillon_disk_free_bytes < 2e9
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B free on its disk"
          description: "Free up disk space soon."
          runbook: docs/operations.md#low-disk-space

      - alert: CarillonDiskFull
        expr: carillon_disk_free_bytes < 1.05e8 or carillon_disk_free_files < 1024
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full"
          description: "Less than `min-free-mib` is free: new jobs are rejected, and runs will soon stop starting. Free up disk space now."
          runbook: docs/operations.md#low-disk-space

      - alert: CarillonDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(carillon_raft_fsync_seconds_bucket[5m]))) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Disk writes on {{ $labels.instance }} take {{ $value | humanizeDuration }}"
          description: "The disk is too slow for a server: every change waits for it."
          runbook: docs/troubleshooting.md#no-leader

      - alert: CarillonClockWasAhead
        expr: carillon_logged_time_ahead_seconds > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Cluster time is {{ $value | humanizeDuration }} ahead of the clocks"
          description: "No schedule, delay or retry becomes due. Correct the servers' clocks; if they are right, reset cluster time."
          runbook: docs/disaster-recovery.md#a-clock-was-ahead

      - alert: CarillonClockWrong
        expr: carillon_clock_ahead_seconds != 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}"
          description: "Correct the leader's clock. Until then, the cluster uses the time of the other servers."
          runbook: docs/operations.md#clock-skew

      - alert: CarillonThreadStuck
        expr: carillon_thread_up == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The {{ $labels.thread }} thread of {{ $labels.instance }} is not responding"
          description: "The machine is overloaded, or the node is hung. Restart the node if this persists."
          runbook: docs/operations.md#graceful-shutdown

  - name: carillon-messages
    rules:
      - alert: CarillonForeignNode
        expr: sum by (job, instance, reason) (carillon_invalid_frames_total{reason=~"mac|cluster|version"} > 0 and on (job, instance) time() - process_start_time_seconds < 300 or increase(carillon_invalid_frames_total{reason=~"mac|cluster|version"}[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} dropped messages from a foreign node: {{ $labels.reason }}"
          description: "A node has a different cluster key, cluster or version. After `cluster recover`, restart the agents."
          runbook: docs/operations.md#credential-rotation

      - alert: CarillonMessageRepeated
        expr: sum by (job, instance) (carillon_invalid_frames_total{reason="replay"} > 0 and on (job, instance) time() - process_start_time_seconds < 300 or increase(carillon_invalid_frames_total{reason="replay"}[5m])) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} received replayed cluster messages"
          description: "Either cluster traffic is being replayed (change the nodes' NATS password), or a node is running on a copied data directory."
          runbook: docs/operations.md#credential-rotation

      - alert: CarillonNatsSlow
        expr: sum by (job, instance) (carillon_unsent_frames_total{reason="congested"} > 0 and on (job, instance) time() - process_start_time_seconds < 300 or increase(carillon_unsent_frames_total{reason="congested"}[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "NATS cannot keep up with {{ $labels.instance }}"
          description: "Messages between nodes were dropped. Give NATS a faster machine or network."
          runbook: docs/troubleshooting.md#no-leader

      - alert: CarillonMessageTooLarge
        expr: sum by (job, instance) (carillon_oversized_frames_total > 0 and on (job, instance) time() - process_start_time_seconds < 300 or increase(carillon_oversized_frames_total[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} dropped messages that are too large for NATS"
          description: "Raise `max_payload` in the NATS configuration, then restart NATS."
          runbook: docs/nats.md#nats-server-configuration

      - alert: CarillonServerErrors
        expr: sum by (job, cluster_name, operation, status) (rate(carillon_requests_total{status=~"5.."}[5m]) * on (job, instance) group_left (cluster_name) carillon_cluster_info) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.operation }} requests have been failing with {{ $labels.status }} for 10 minutes"
          description: "503: no leader; 507: low disk space; 500: a bug, see the server log."
          runbook: docs/troubleshooting.md#no-leader

  # The rest of this file is generated from the table of problems by `npm run reference`.
  - name: carillon-problems
    rules:
      - alert: CarillonProblemBrokenSource
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="broken-source"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job_name }}: broken NATS sources"
          description: "Fix the stream, or the job's NATS settings. See `carillon run failures`."
          runbook: docs/nats-triggers.md#jetstream

      - alert: CarillonProblemUnattendedBacklog
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="unattended-backlog"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job_name }}: runs without a worker or node"
          description: "For a worker job, start a worker that takes the type of the runs, or check its log for a refused token. For other jobs, check the tags, and start an agent that matches them. See `carillon run failures`."
          runbook: docs/on-call.md#a-queue-is-behind

      - alert: CarillonProblemFullQueue
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="full-queue"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job_name }}: full queues"
          description: "Add workers, or raise max_backlog. If large payloads are refused, add disk space or retry or discard its failed runs. See `carillon run failures`."
          runbook: docs/queue.md#backpressure

      - alert: CarillonProblemSnoozedRuns
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="snoozed-runs"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job_name }}: runs that only snooze"
          description: "Fix whatever the handler is waiting for. If the wait is normal, set notify.slower_than. See `carillon run failures`."
          runbook: docs/troubleshooting.md#a-queue-only-snoozes

      - alert: CarillonProblemSlowRun
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="slow-run"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job_name }}: hung or slow runs"
          description: "Cancel the run if it hangs, and give the job a timeout. See `carillon run failures`."
          runbook: docs/troubleshooting.md#a-job-hangs

      - alert: CarillonProblemFailedRun
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="failed-run"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job_name }}: failed runs"
          description: "Fix the error, then retry the run or wait for the next one. See `carillon run failures`."
          runbook: docs/on-call.md#what-needs-attention

      - alert: CarillonProblemMissedDeadline
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="missed-deadline"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job_name }}: missed deadlines"
          description: "Find out what delayed the job, then run it. See `carillon run failures`."
          runbook: docs/notifications.md#deadlines-slas

      - alert: CarillonProblemMissed
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="missed"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job_name }}: missed scheduled times"
          description: "Fix the cause, then backfill the missed times. See `carillon run failures`."
          runbook: docs/troubleshooting.md#a-job-did-not-run

      - alert: CarillonProblemIncompleteBackfill
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="incomplete-backfill"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job_name }}: skipped steps in backfills"
          description: "Retry the incomplete workflow runs. See `carillon run failures`."
          runbook: docs/reference/workflows.md#backfills

      - alert: CarillonProblemPausedBacklog
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="paused-backlog"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job_name }}: paused jobs with waiting runs"
          description: "Resume the job. If the pause is still needed, give it an end time with --until and --replace, or acknowledge the problem. See `carillon run failures`."
          runbook: docs/on-call.md#hold-a-queue-during-an-outage

      - alert: CarillonProblemPendingApproval
        expr: max by (job, cluster_name, job_name) (carillon_job_attention{kind="pending-approval"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.job_name }}: pending approvals"
          description: "Approve or reject the step. See `carillon run failures`."
          runbook: docs/workflows.md#approvals

      - alert: CarillonProblemAgentDown
        expr: max by (job, cluster_name, subject) (carillon_cluster_problem{kind="agent-down"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.subject $labels.cluster_name }}: lost agents"
          description: "Check its process and network, and restart it if it has stopped or hangs. If it is gone for good, drain it. See `carillon node list`."
          runbook: docs/troubleshooting.md#an-agent-is-down

      - alert: CarillonProblemRefusingReceiver
        expr: max by (job, cluster_name, subject) (carillon_cluster_problem{kind="refusing-receiver"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.subject $labels.cluster_name }}: receivers that refuse notifications"
          description: "Fix the receiver and send it a test notification, or remove it. See `carillon notification test`."
          runbook: docs/troubleshooting.md#a-receiver-refuses-notifications

      - alert: CarillonProblemLowDisk
        expr: max by (job, cluster_name, subject) (carillon_cluster_problem{kind="low-disk"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.subject $labels.cluster_name }}: low disk space"
          description: "Free up space or enlarge the disk. See `carillon cluster disk`."
          runbook: docs/operations.md#low-disk-space

      - alert: CarillonProblemStorageLow
        expr: max by (job, cluster_name, subject) (carillon_cluster_problem{kind="storage-low"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ or $labels.subject $labels.cluster_name }}: work refused for lack of disk space"
          description: "Free up space or enlarge the disks. See `carillon cluster disk`."
          runbook: docs/operations.md#low-disk-space

      - alert: CarillonProblemForeignBackups
        expr: max by (job, cluster_name, subject) (carillon_cluster_problem{kind="foreign-backups"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.subject $labels.cluster_name }}: backups of another cluster"
          description: "Give each cluster its own backup-dir, or restore the backup if this cluster has lost its data. See `carillon doctor`."
          runbook: docs/reference/nodes.md#backup-ownership

      - alert: CarillonProblemArchiveLag
        expr: max by (job, cluster_name, subject) (carillon_cluster_problem{kind="archive-lag"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.subject $labels.cluster_name }}: lagging continuous backup"
          description: "Fix the cause. The leader keeps trying. See `carillon doctor`."
          runbook: docs/backup.md#continuous-backup

      - alert: CarillonProblemUnsharedArchive
        expr: max by (job, cluster_name, subject) (carillon_cluster_problem{kind="unshared-archive"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.subject $labels.cluster_name }}: servers that do not share the archive"
          description: "Set backup-continuous on every server, with a backup-dir that they all share. See `carillon doctor`."
          runbook: docs/troubleshooting.md#the-servers-do-not-share-the-archive

      - alert: CarillonProblemArchiveAhead
        expr: max by (job, cluster_name, subject) (carillon_cluster_problem{kind="archive-ahead"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.subject $labels.cluster_name }}: archived writes that the cluster has lost"
          description: "Restore what you need from the earlier timeline, then delete its folder. See `carillon doctor`."
          runbook: docs/troubleshooting.md#the-archive-is-ahead-of-the-cluster

      - alert: CarillonProblemDamagedArchive
        expr: max by (job, cluster_name, subject) (carillon_cluster_problem{kind="damaged-archive"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.subject $labels.cluster_name }}: damaged archive files"
          description: "Check the store. Replace the file with an intact copy, or delete it to accept the gap. See `carillon doctor`."
          runbook: docs/troubleshooting.md#an-archive-segment-is-damaged

      - alert: CarillonProblemFailedBackup
        expr: max by (job, cluster_name, subject) (carillon_cluster_problem{kind="failed-backup"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.subject $labels.cluster_name }}: failed or deleted backups"
          description: "Fix the cause. The leader keeps trying. See `carillon doctor`."
          runbook: docs/backup.md#scheduled-backups
