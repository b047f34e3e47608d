/** The table of all metrics. Names, labels and label values are a public contract, because alerts depend on them. */

export interface MetricDefinition {
  readonly kind: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  /** How to interpret the metric. Shown in the reference. */
  readonly advice: string;
  readonly labels: readonly string[];
  /** Upper bounds of a histogram's buckets. */
  readonly buckets?: readonly number[];
  /** The counter is stored in the replicated state, so it does not restart at 0 with the process. */
  readonly isStored?: true;
  /** StatsD keeps a gauge's last value, so it is sent a 0 when the series disappears. */
  readonly endsAtZero?: true;
}

/** Any thread may report these, so they always have a `thread` label, however many threads responded. */
export const PER_THREAD_METRICS: ReadonlySet<string> = new Set([
  'carillon_invalid_frames_total',
  'carillon_unsent_frames_total',
  'carillon_oversized_frames_total',
  'carillon_dead_letters_total',
  'carillon_mailbox_depth',
  'carillon_message_age_seconds',
]);

const FAST = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10];
const SLOW = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 30, 60, 300, 1_800, 3_600];

function counter(help: string, advice: string, ...labels: string[]): MetricDefinition {
  return { kind: 'counter', help, advice, labels };
}

function gauge(help: string, advice: string, ...labels: string[]): MetricDefinition {
  return { kind: 'gauge', help, advice, labels };
}

function transientGauge(help: string, advice: string, ...labels: string[]): MetricDefinition {
  return { ...gauge(help, advice, ...labels), endsAtZero: true };
}

function histogram(buckets: readonly number[], help: string, advice: string, ...labels: string[]): MetricDefinition {
  return { kind: 'histogram', help, advice, labels, buckets };
}

export const METRICS: Readonly<Record<string, MetricDefinition>> = {
  carillon_lateness_seconds: histogram(
    SLOW,
    "Delay from a run's scheduled time to the start of an attempt.",
    'above a second, there are too few slots or the machine is busy',
  ),
  carillon_fires_total: counter(
    'Scheduled times by outcome.',
    'alert on `missed`. Reasons: `no-target`, no node or slot was free in time; `window-passed`, an outage of more than a minute; `shed`, far too many waiting runs or nearly full disks; `restored`, the time fell after the backup that was restored. `skipped` is intentional, but frequent `overlap` means that a job runs longer than its interval',
    'outcome',
    'reason',
  ),
  carillon_server_fires_total: counter(
    'Scheduled times by outcome, counted by every server.',
    'includes what a leader did just before it died. Alert on the `max` across servers',
    'outcome',
    'reason',
  ),
  carillon_runs_total: counter(
    'Finished runs by final outcome.',
    'a run counts once, after all retries on all its nodes',
    'outcome',
  ),
  carillon_server_runs_total: counter(
    'Finished runs by final outcome, counted by every server.',
    'includes what a leader did just before it died. Alert on the `max` across servers for `failed` and `partially-failed`',
    'outcome',
  ),
  carillon_executions_total: counter(
    'Finished attempts by outcome.',
    'counts every attempt, including retries. Alert on `lost`; `refused` attempts are reassigned',
    'outcome',
  ),
  carillon_late_finishes_total: counter(
    'Results received for attempts that were already closed or deleted.',
    'a few are normal after a crash',
  ),
  carillon_internal_errors_total: counter(
    'Internal scheduler errors that were contained.',
    'a change was rolled back or the leader skipped a job because of a bug in Carillon. The log has the stack trace',
  ),
  carillon_quarantined_jobs: gauge(
    'Jobs quarantined after an internal error.',
    'these jobs start no runs until `carillon job unquarantine` releases them',
  ),
  carillon_job_status: transientGauge(
    "Outcome of a job's last run; always 1.",
    '`success`, `failed` or `partially_failed`. Reported by the leader, and only with `--job-metrics`, like the next two',
    'job_name',
    'status',
  ),
  carillon_job_last_success_timestamp_seconds: gauge(
    "Unix time of the job's last successful run.",
    'absent until the first success. [Alert on it](../monitoring.md#metrics) for important jobs',
    'job_name',
  ),
  carillon_job_last_run_duration_seconds: gauge(
    "Duration of the job's last finished run, from its first start to its last end.",
    'a job that keeps getting slower will eventually overlap',
    'job_name',
  ),
  dkron_job_executions_succeeded_total: counter(
    "Successful runs per job, under Dkron's metric name.",
    'only with `--dkron-metrics`, for as many jobs as `--job-metrics` allows. Only the leader reports it, so it can be summed across servers',
    'job_name',
  ),
  dkron_job_executions_failed_total: counter(
    "Failed runs per job, under Dkron's metric name.",
    'see the previous metric',
    'job_name',
  ),
  carillon_jobs: gauge('Number of stored jobs.', 'an unexpected drop means that jobs were deleted'),
  carillon_calendar_remaining_seconds: gauge(
    "Time until the end of a calendar's last day; negative after it.",
    'reported by the leader, for calendars that jobs use and that have an end. After it, holidays are working days',
    'calendar',
  ),
  carillon_pending_runs: gauge('Runs waiting for a slot.', 'if it stays above 0, there are too few slots'),
  carillon_delayed_runs: gauge('Delayed runs of all jobs.', 'their start time has not come yet'),
  carillon_timers: gauge(
    'Stored timers.',
    'one for each delayed run, backoff, reserved deduplication key (`key_for`) and recently finished batch',
  ),
  carillon_oldest_pending_run_seconds: gauge(
    'How long the oldest pending run has waited for a slot.',
    'reported by the leader (0 elsewhere); excludes backfills and paused jobs. Accepted runs do not expire, so alert on a long wait',
  ),

  carillon_queue_runs: transientGauge(
    'Runs of a queue, by state.',
    '`waiting`, `delayed`, `retrying`, `running`, or `failed` and kept. Like all queue metrics, reported by the leader, for as many queues as `--queue-metrics` allows',
    'job_name',
    'state',
  ),
  carillon_queue_oldest_waiting_seconds: transientGauge(
    'How long the oldest waiting run of a queue has waited.',
    "the queue's latency; 0 if no run is waiting. It also grows during a pause",
    'job_name',
  ),
  carillon_queue_drain_seconds: gauge(
    'Estimated time until no run of a queue is waiting.',
    'based on the last minute; absent if the backlog is not shrinking',
    'job_name',
  ),
  carillon_queue_enqueued_total: {
    ...counter('Runs that a queue has accepted.', 'its `rate()` is the rate in', 'job_name'),
    isStored: true,
  },
  carillon_queue_finished_total: {
    ...counter('Finished runs of a queue, with any outcome.', 'its `rate()` is the rate out', 'job_name'),
    isStored: true,
  },
  carillon_queue_failed_attempts_total: {
    ...counter('Failed attempts of a queue.', 'includes those that are retried', 'job_name'),
    isStored: true,
  },
  carillon_queue_workers: transientGauge('Connected workers of a queue.', 'only for the `worker` executor', 'job_name'),
  carillon_queue_paused: transientGauge(
    '1 if a queue is paused or disabled, otherwise 0.',
    'use it to mute alerts',
    'job_name',
  ),
  carillon_queue_max_backlog: gauge(
    'The `max_backlog` of a queue, if set.',
    'new runs are rejected once this many are waiting or delayed',
    'job_name',
  ),
  carillon_queue_dropped_failures_total: {
    ...counter(
      'Failed runs that were deleted before anyone retried or discarded them.',
      '`limit`: the queue had too many failures; `age`: they were too old',
      'job_name',
      'reason',
    ),
    isStored: true,
  },
  carillon_queue_dropped_results_total: {
    ...counter(
      'Finished runs that were deleted early because the queue had too many.',
      'their results could no longer be fetched',
      'job_name',
    ),
    isStored: true,
  },
  carillon_queue_evicted_payloads_total: {
    ...counter(
      "Large payloads of finished runs that were deleted to stay within the queue's quota.",
      '`failed`: a retry of the run needs a new payload; `other`: the run had succeeded or was cancelled',
      'job_name',
      'outcome',
    ),
    isStored: true,
  },
  carillon_queues_omitted: gauge(
    'Queues without metrics because of `--queue-metrics`.',
    'the queues with the fewest unfinished runs are omitted, unless they need attention',
  ),
  carillon_attention_jobs: gauge(
    'Jobs with a problem that nobody has acknowledged.',
    '0 on followers; `carillon run failures` lists them',
  ),
  carillon_job_attention: transientGauge(
    'A problem of a job that nobody has acknowledged: its number of attempts, runs or missed times, or 1.',
    'the 5,000 most urgent; none with `--queue-metrics 0`',
    'job_name',
    'kind',
  ),
  carillon_workflow_runs_total: {
    ...counter(
      'Ended workflow runs, by root job.',
      'limited by `--queue-metrics`; a retried one counts again',
      'job_name',
      'state',
    ),
    isStored: true,
  },

  carillon_node_up: gauge(
    '1 if the node is alive, 0 if it has failed.',
    'every node as the leader sees it, including agents without HTTP. Nodes that shut down gracefully or were revoked are omitted. A worker is an `agent` while it is connected, and omitted afterwards',
    'node_name',
    'kind',
    'version',
  ),
  carillon_build_info: gauge('The version of this node; always 1.', 'shows which nodes have been upgraded', 'version'),
  carillon_cluster_info: gauge(
    'The cluster of this node; always 1.',
    'join on it if one Prometheus scrapes several clusters, as the [alerts](alerts.md) do: `… * on (job, instance) group_left (cluster_name) carillon_cluster_info`. `kind` is `server` or `agent`',
    'cluster_name',
    'kind',
  ),

  carillon_backup_age_seconds: transientGauge(
    'Time since the latest scheduled backup.',
    'reported by the leader, and only with `--backup-dir`, like the next two',
  ),
  carillon_backup_bytes: transientGauge(
    'Size of the latest scheduled backup.',
    'a large drop suggests that jobs were deleted',
  ),
  carillon_backup_late_seconds: transientGauge(
    'How long the scheduled backup is overdue; 0 if it is on time.',
    "alert above an hour. The leader's log has the cause",
  ),

  carillon_data_bytes: gauge(
    'Size of each part of the data directory.',
    "measured every minute. `log`: the Raft log; `state`: jobs and runs; `output`: job output; `results`: this node's attempt results",
    'part',
  ),
  carillon_messages_due: gauge(
    'Notifications awaiting delivery.',
    'includes retries, and output due for processors. The same on every server',
  ),
  carillon_oldest_message_seconds: gauge(
    'Age of the oldest notification awaiting delivery.',
    'reported by the leader (0 elsewhere). Above a few minutes, a receiver is failing: see `carillon notification list`',
  ),
  carillon_messages_undelivered_total: {
    ...counter('Notifications that were abandoned undelivered.', 'the same on every server. Alert on any increase'),
    isStored: true,
  },

  carillon_disk_size_bytes: gauge(
    'Size of the disk that holds the data directory.',
    'use it to compute the free fraction',
  ),
  carillon_disk_free_bytes: gauge(
    'Free space on the disk that holds the data directory.',
    'alert well before the disk is full',
  ),
  carillon_disk_free_files: gauge(
    'Free inodes on the disk that holds the data directory.',
    'absent if the file system does not count inodes',
  ),
  carillon_clock_ahead_seconds: gauge(
    "How far the leader's clock is ahead of the majority of servers.",
    "0 while the skew is within 10 s. Beyond that, the leader uses the majority's time",
  ),

  carillon_raft_leader: gauge(
    '1 if this server is the leader, otherwise 0.',
    'if no server reports 1, no runs are scheduled',
  ),
  carillon_raft_term: gauge("This server's current Raft term.", 'a term that keeps rising means repeated elections'),
  carillon_servers_removed_total: counter(
    'Unreachable servers that this leader removed automatically.',
    'see `--remove-gone-after`. Find out why the server was unreachable',
  ),
  carillon_state_comparisons_total: counter(
    "Comparisons of this server's state with another server's at the same log index.",
    'about one every ten seconds per server. Alert on `different`, which means state divergence',
    'outcome',
  ),
  carillon_raft_fsync_seconds: histogram(
    FAST,
    'Duration of synced writes to the Raft log.',
    'every write waits for one. Above 50 ms, the disk is too slow',
  ),
  carillon_raft_commit_index: gauge(
    'The highest log index known to be committed.',
    "its lead over the applied index is the state machine's backlog, and should be near 0",
  ),
  carillon_raft_applied_index: gauge(
    'The highest log index applied to the state.',
    'should stay close to the commit index',
  ),
  carillon_raft_proposals_total: counter(
    'Commands proposed on this server, by outcome.',
    'refusals mean overload or no leader',
    'outcome',
  ),
  carillon_invalid_frames_total: counter(
    'Frames from other nodes that were rejected.',
    'causes include a wrong key, another cluster, corruption, an earlier boot, or a duplicate (`replay`)',
    'reason',
  ),
  carillon_unsent_frames_total: counter(
    'Frames dropped because NATS was unreachable or congested.',
    '`away`: the node was disconnected; `congested`: NATS was not reading from the connection',
    'reason',
  ),
  carillon_oversized_frames_total: counter(
    'Frames dropped for exceeding the NATS payload limit.',
    'raise `max_payload` and restart NATS, since nodes learn the limit only when they connect',
  ),
  carillon_link_broken: transientGauge(
    '1 for each missing link of the built-in NATS: between two servers, or from an agent to a second server.',
    'every server reports up to 50 for the whole cluster; `cause` is `port`, `dns`, `certificate`, `route`, `empty-server` or `one-server`',
    'from',
    'to',
    'cause',
    'address',
  ),
  carillon_nats_connected: gauge(
    '1 if the NATS connection is up, otherwise 0.',
    '`api` serves the NATS API; `raft`, `bulk` and `exec` carry traffic between nodes',
    'connection',
  ),
  carillon_nats_messages_buffered: gauge(
    'NATS messages for jobs that this server has received and the cluster has not accepted yet.',
    'stays above 0 under backpressure or without a leader; these messages are lost if the server crashes',
  ),
  carillon_refused_runs_total: counter(
    'Runs that this server refused to enqueue, including single runs of a batch and webhooks.',
    '`reason` is the error code; `overloaded` means that a backlog is full. NATS messages have a metric of their own',
    'reason',
  ),
  carillon_nats_messages_dropped_total: counter(
    'NATS messages for jobs that started no run.',
    'see [the reasons](../nats-triggers.md#bursts-and-dropped-messages); the log shows the job',
    'reason',
  ),
  carillon_nats_streams_failing: gauge(
    'Enabled jobs whose JetStream stream the leader cannot consume.',
    '0 on other servers; the log and `carillon job why` give the cause',
  ),
  carillon_nats_subject_disconnects_total: counter(
    'Disconnections from NATS while this server was subscribed to subjects of jobs.',
    'each may have lost an unknown number of messages, for example if NATS disconnected a slow consumer',
  ),

  carillon_slots: gauge(
    'Execution slots on this node, by state.',
    'if `free` stays at 0, raise `--slots` or spread the jobs',
    'state',
  ),
  carillon_outbox_entries: gauge(
    'Results that this node holds until a committed entry acknowledges them.',
    'includes outputs above 4 KiB that fewer than two servers have. It should return to 0; at 50,000 entries or 256 MB the node refuses work. Outputs of committed results that one server has are evicted first, so they never cause that',
  ),

  carillon_statsd_packets_total: counter(
    'StatsD packets, by outcome.',
    '`dropped`: the host cannot be resolved, the network is down, or there were more than 2,000 packets in 10 s. `sent` does not guarantee arrival',
    'outcome',
  ),

  carillon_traces_total: counter(
    'Runs whose traces were sent to an OpenTelemetry collector.',
    'counted by the leader. `refused`: the collector rejected them; see the log. While it is unreachable, traces are queued until the leader changes',
    'outcome',
  ),
  carillon_trace_spans_rejected_total: counter(
    'Spans that the collector rejected from traces that it otherwise accepted.',
    'counted by the leader. The log has the reason for the first ones',
  ),

  carillon_thread_up: gauge('1 if the thread responds, otherwise 0.', '0 means no response within a second', 'thread'),
  carillon_thread_restarts_total: counter(
    'Always absent: a failed thread stops the process.',
    'never has a value',
    'thread',
  ),
  carillon_event_loop_delay_seconds: gauge(
    'Longest event loop delay in the last 30 s, or since the last scrape if that is longer ago.',
    'above 0.1, something is blocking the thread or the machine is busy',
    'thread',
  ),
  carillon_mailbox_depth: gauge(
    'Messages queued for an actor.',
    'a depth that stays high shows which actor cannot keep up',
    'actor',
  ),
  carillon_message_age_seconds: histogram(
    FAST,
    'Age of the oldest message queued for an actor, sampled at each scrape.',
    'high values show which actor cannot keep up',
    'actor',
  ),
  carillon_actor_restarts_total: counter(
    'Always absent: a failed actor stops the process.',
    'never has a value',
    'actor',
  ),
  carillon_dead_letters_total: counter(
    'Messages sent to actors that have stopped.',
    'a few are normal at shutdown',
    'actor',
  ),

  carillon_requests_total: counter(
    'Client requests by interface, operation and status.',
    'alert on 5xx',
    'door',
    'operation',
    'status',
  ),
  carillon_http_certificate_days: gauge(
    'Days until the HTTPS certificate expires; negative once it has expired.',
    'only with `--http-tls-cert`. Alert below 7: the certificate has not been renewed',
  ),
  carillon_cluster_certificate_days: gauge(
    "Days until this server's certificate from the cluster's CA expires.",
    'between 89 and 90, because it is renewed daily. Alert below 80: renewals fail, and the log says why',
  ),
  carillon_http_unauthorized_total: counter(
    'HTTP requests rejected for a missing or invalid token.',
    'a few suggest a client with an outdated token, whose address is in the log. Many suggest token guessing',
  ),
  carillon_forbidden_total: counter(
    'Requests with a valid token that lacked permission.',
    'the log shows which token',
    'operation',
  ),
  carillon_request_seconds: histogram(
    SLOW,
    'Request duration.',
    'for `run`, includes the time spent waiting for the run',
    'door',
    'operation',
  ),
};
