/** All measurements of Carillon: names, labels and words are a contract with those who alert on them. */

export interface MetricRow {
  readonly kind: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  /** What its values say to those who watch them, for the reference. */
  readonly advice: string;
  readonly labels: readonly string[];
  /** Upper bounds, of histograms only. */
  readonly buckets?: readonly number[];
  /** A counter of what is stored: it does not begin at 0 with the process. */
  readonly isStored?: true;
  /** A gauge that is 1 while something is so, and absent afterwards: StatsD, which keeps the last value, gets a 0 then. */
  readonly endsAtZero?: true;
}

/** Each thread of a node may have these, so they always carry the label `thread`, whichever threads have answered. */
export const OF_EACH_THREAD: ReadonlySet<string> = new Set([
  'carillon_invalid_frames_total',
  'carillon_unsent_frames_total',
  'carillon_oversized_frames_total',
  'carillon_dead_letters_total',
  'carillon_mailbox_depth',
  'carillon_message_age_seconds',
]);

const FAST = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10];
const SLOW = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 30, 60, 300, 1_800, 3_600];

function counter(help: string, advice: string, ...labels: string[]): MetricRow {
  return { kind: 'counter', help, advice, labels };
}

function gauge(help: string, advice: string, ...labels: string[]): MetricRow {
  return { kind: 'gauge', help, advice, labels };
}

function histogram(buckets: readonly number[], help: string, advice: string, ...labels: string[]): MetricRow {
  return { kind: 'histogram', help, advice, labels, buckets };
}

export const METRICS: Readonly<Record<string, MetricRow>> = {
  carillon_lateness_seconds: histogram(
    SLOW,
    'From the nominal time of a fire to the start of an attempt.',
    'how late runs by schedule started. Above a second: slots are short, or the machine is busy',
  ),
  carillon_fires_total: counter(
    'Nominal times by what became of them.',
    'alert on `missed`: `no-target` says no node or no slot in time, `window-passed` a stop of more than a minute, `shed` far too much waiting work, or disks that are nearly full, `restored` a time after the backup that was restored. `skipped` is wanted, but much `overlap` says that a job runs longer than its interval',
    'outcome',
    'reason',
  ),
  carillon_server_fires_total: counter(
    'The same, counted by each server: they agree, and one that lives on tells of what its dead leader did last.',
    'the same, counted by each server, also of what a leader did just before it died: alert on the `max` over the servers',
    'outcome',
    'reason',
  ),
  carillon_runs_total: counter(
    'Finished runs by their final outcome.',
    'how runs ended after all retries, on all their nodes. A run counts once, however many attempts it took',
    'outcome',
  ),
  carillon_server_runs_total: counter(
    'Finished runs by their final outcome, counted by each server.',
    'the same, counted by each server, also for a leader that died: alert on the `max` over the servers for `failed` and `partially-failed`',
    'outcome',
  ),
  carillon_executions_total: counter(
    'Finished executions by outcome.',
    'attempts: a run with retries counts several times. Alert on `lost`; `refused` attempts are placed again',
    'outcome',
  ),
  carillon_late_finishes_total: counter(
    'Results that came for executions which nobody knew any more.',
    'results for executions that were closed or deleted. A few after a crash are normal',
  ),
  carillon_internal_errors_total: counter(
    'Internal errors of the scheduler that were contained.',
    'changes that were rolled back because of a bug in Carillon. The log has the stack trace',
  ),
  carillon_quarantined_jobs: gauge(
    'Jobs that are quarantined after an internal error.',
    'jobs that start no runs until `carillon job unquarantine` releases them',
  ),
  carillon_job_status: {
    ...gauge(
      'How the last run of a job ended; always 1.',
      'only with `--job-metrics`, as those below: `success`, `failed` or `partially_failed`. Shown by the leader',
      'job_name',
      'status',
    ),
    endsAtZero: true,
  },
  carillon_job_last_success_timestamp_seconds: gauge(
    'When a run of the job last succeeded, seconds since 1970.',
    'alert on jobs that matter: `time() - carillon_job_last_success_timestamp_seconds{job_name="backup"} > 90000`',
    'job_name',
  ),
  carillon_job_last_run_duration_seconds: gauge(
    'From the first start to the last end of the run that ended last.',
    'a job that takes longer and longer will overlap some day',
    'job_name',
  ),
  dkron_job_executions_succeeded_total: counter(
    'Runs of a job that succeeded, by the name that Dkron gives it.',
    'only with `--dkron-metrics`, for as many jobs as `--job-metrics` says. Shown by the leader, so a sum over the servers is right',
    'job_name',
  ),
  dkron_job_executions_failed_total: counter(
    'Runs of a job that failed, by the name that Dkron gives it.',
    'as the one above',
    'job_name',
  ),
  carillon_jobs: gauge('Jobs that are stored.', 'jobs that are stored'),
  carillon_pending_runs: gauge(
    'Runs that wait for a slot.',
    'runs that wait for a slot. A number that stays says that slots are short',
  ),
  carillon_delayed_runs: gauge(
    'Runs that begin later.',
    'runs that begin later, and keys that are taken for a time; the cluster takes 2,000,000',
  ),
  carillon_oldest_pending_run_seconds: gauge(
    'How long the oldest run has waited for a place.',
    'shown by the leader, 0 on the others, without backfills and paused jobs. Accepted runs are not given up, so alert on a long wait',
  ),

  carillon_node_up: gauge(
    '1 for a node that is alive, 0 for one that has failed.',
    'all nodes as the leader sees them, agents without HTTP among them, with the version of each. Nodes that were stopped in order are not shown',
    'node_name',
    'kind',
    'version',
  ),
  carillon_build_info: gauge(
    'The version of this node; always 1.',
    'during an upgrade: who has the new one',
    'version',
  ),
  carillon_cluster_info: gauge(
    'The cluster of this node; always 1.',
    'join it where one Prometheus asks several clusters, as the [alerts](alerts.md) do: `… * on (job, instance) group_left (cluster_name) carillon_cluster_info`. `kind`: `server` or `agent`',
    'cluster_name',
    'kind',
  ),

  carillon_backup_age_seconds: gauge(
    'Time since the newest backup on the schedule of the servers.',
    'only with `--backup-dir`, as the two below, and shown by the leader',
  ),
  carillon_backup_bytes: gauge('Size of that backup.', 'a size that falls by much: somebody has deleted jobs'),
  carillon_backup_late_seconds: gauge(
    'How long a backup has been overdue, 0 if the newest is in time.',
    'alert if it is above an hour: the log of the leader says why',
  ),

  carillon_data_bytes: gauge(
    'Size of the parts of the data directory.',
    'measured each minute. `log`: the Raft log; `state`: jobs and runs; `output`: outputs of jobs; `results`: what this node has run',
    'part',
  ),
  carillon_messages_due: gauge(
    'Messages that wait for their receivers.',
    'messages about jobs, and outputs for processors, that are on their way or tried again. The same on each server',
  ),
  carillon_oldest_message_seconds: gauge(
    'How long the oldest message has waited for its receivers.',
    'shown by the leader, 0 on the others. Above some minutes: a receiver does not accept messages, as `carillon message list` says',
  ),
  carillon_messages_undelivered_total: {
    ...counter('Messages that were given up.', 'the same on each server. Somebody was not told of a job: alert on it'),
    isStored: true,
  },

  carillon_disk_size_bytes: gauge('Size of the disk of the data directory.', 'for the share that is free'),
  carillon_disk_free_bytes: gauge(
    'Room that is left on the disk of the data directory.',
    'room on the disk of the data directory: see a disk that fills up',
  ),
  carillon_disk_free_files: gauge(
    'Files (inodes) that can still be made there, where the file system counts them.',
    'files (inodes) that can still be made there; absent where the file system does not count them',
  ),
  carillon_clock_ahead_seconds: gauge(
    'How far the clock of this leader is ahead of most servers’, 0 while they agree.',
    'how far the clock of the leader is from those of most servers, which then count; 0 while they agree within 10 s',
  ),

  carillon_raft_leader: gauge('1 while this server leads, else 0.', '1 on the leader. No server with 1: nothing fires'),
  carillon_raft_term: gauge(
    'The Raft term that this server is in.',
    'a term that keeps rising says that elections do not last',
  ),
  carillon_servers_removed_total: counter(
    'Servers that this leader removed because they were gone for too long.',
    'servers that this leader removed by `--remove-gone-after`: find out why they were gone',
  ),
  carillon_state_comparisons_total: counter(
    'Comparisons of the state of this server with that of another one, at the same entry.',
    "this server's state beside that of another one, about every ten seconds for each. Alert on `different`: see a state that is wrong",
    'outcome',
  ),
  carillon_raft_fsync_seconds: histogram(
    FAST,
    'Synced writes of the Raft log.',
    'each write waits for it. Above 50 ms: the disk is too slow',
  ),
  carillon_raft_commit_index: gauge(
    'The highest log index known to be committed.',
    'the distance is work that waits for the state machine; it should be near 0',
  ),
  carillon_raft_applied_index: gauge(
    'The highest log index that the state shows.',
    'the distance is work that waits for the state machine; it should be near 0',
  ),
  carillon_raft_proposals_total: counter(
    'Commands that were proposed here, by what became of them.',
    'refused ones: too much at once, or no leader',
    'outcome',
  ),
  carillon_invalid_frames_total: counter(
    'Frames between nodes that were dropped unread.',
    'frames between nodes that were dropped unread: a wrong key, another cluster, damage, a former life, one that came already (`replay`)',
    'reason',
  ),
  carillon_unsent_frames_total: counter(
    'Frames dropped because NATS was away or did not read.',
    'frames dropped because NATS was away, or did not read (`congested`)',
    'reason',
  ),
  carillon_oversized_frames_total: counter(
    'Frames larger than NATS carries, dropped.',
    "frames above NATS's `max_payload`: raise it, and start NATS again, since nodes hear of it when they connect",
  ),
  carillon_nats_connected: gauge(
    '1 while the connection to NATS stands, else 0.',
    '0: away. `api`: the NATS API; `raft`, `bulk`, `exec`: the way to the other nodes',
    'connection',
  ),
  carillon_nats_messages_buffered: gauge(
    'NATS messages for jobs that this server has received and the cluster has not accepted yet.',
    'stays above 0 under backpressure or without a leader; these messages are lost if the server crashes',
  ),
  carillon_nats_messages_dropped_total: counter(
    'NATS messages for jobs that started no run.',
    'see [the reasons](../nats.md#bursts-and-dropped-messages); the log shows the job',
    'reason',
  ),
  carillon_nats_subject_disconnects_total: counter(
    'Disconnections from NATS while this server was subscribed to subjects of jobs.',
    'each may have lost an unknown number of messages, for example if NATS disconnected a slow consumer',
  ),

  carillon_slots: gauge(
    'Slots for executions on this node by state.',
    '`free` at 0 for long: raise `--slots`, or spread the jobs',
    'state',
  ),
  carillon_outbox_entries: gauge(
    'Results that this node holds until a committed entry acknowledges them.',
    'results that no committed entry has acknowledged, and outputs above 4 KiB that fewer than two servers hold. It should fall to 0; at 50,000, or 256 MB, the node refuses work. Outputs of committed results that one server holds go first, so they are never the reason',
  ),

  carillon_statsd_packets_total: counter(
    'Packets of metrics for StatsD.',
    '`dropped`: the name of the server cannot be resolved, the network is away, or there are more than 2,000 packets in 10 s. Nobody knows whether a packet that was sent arrives',
    'outcome',
  ),

  carillon_traces_total: counter(
    'Runs whose traces were sent to a collector of OpenTelemetry.',
    'counted by the leader. `refused`: the collector does not want them, as the log says; while it is away, traces wait until the leader changes',
    'outcome',
  ),
  carillon_trace_spans_rejected_total: counter(
    'Spans that the collector has left out of traces it took.',
    'counted by the leader; the log has the reason of the first ones',
  ),

  carillon_thread_up: gauge(
    '1 for a thread that answers, else 0.',
    '0: the thread did not answer within a second',
    'thread',
  ),
  carillon_thread_restarts_total: counter(
    'Always absent: a thread that fails ends the process.',
    'has no value: a thread that fails ends the process',
    'thread',
  ),
  carillon_event_loop_delay_seconds: gauge(
    'The longest delay of the event loop in the last half minute, or since the last reading if that is longer ago.',
    'how late a timer ran at most. Above 0.1: something blocks the thread, or the machine is busy',
    'thread',
  ),
  carillon_mailbox_depth: gauge(
    'Messages that wait for an actor.',
    'a depth that stays says which actor cannot keep up',
    'actor',
  ),
  carillon_message_age_seconds: histogram(
    FAST,
    'Age of the oldest message that waits for an actor, at each reading.',
    'how long messages waited',
    'actor',
  ),
  carillon_actor_restarts_total: counter(
    'Always absent: an actor that fails ends the process.',
    'has no value: an actor that fails ends the process',
    'actor',
  ),
  carillon_dead_letters_total: counter(
    'Messages that reached nobody.',
    'messages to actors that have gone; some at each stop',
    'actor',
  ),

  carillon_requests_total: counter(
    'Requests of clients by door, operation and status.',
    'alert on 5xx',
    'door',
    'operation',
    'status',
  ),
  carillon_http_certificate_days: gauge(
    'Days until the certificate of HTTPS expires; below 0 once it has.',
    'only with `--http-tls-cert`. Alert below 7: whoever renews the file has not done so',
  ),
  carillon_http_unauthorized_total: counter(
    'Requests by HTTP that were refused for want of the right token.',
    'requests without the right token. A few: a client that was forgotten when the token changed; the log names its address. Many: somebody guesses',
  ),
  carillon_forbidden_total: counter(
    'Calls with a known token that may not do what they ask for.',
    'calls that a known token may not do; the log names the token',
    'operation',
  ),
  carillon_request_seconds: histogram(
    SLOW,
    'How long requests took; runs include their wait.',
    '`run` includes the wait for the run',
    'door',
    'operation',
  ),
};
