/** Metrics of nodes, backups, disks, clocks, Raft and NATS. */
import { counter, FAST, gauge, histogram, type MetricDefinition, transientGauge } from './definition.ts';

export const CLUSTER_METRICS: Readonly<Record<string, MetricDefinition>> = {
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
  carillon_backup_lag_seconds: transientGauge(
    'Time since the continuous backup was last complete, or since this leader took over.',
    'reported by the leader, with `--backup-continuous`; normally below 5',
  ),

  carillon_data_bytes: gauge(
    'Size of each part of the data directory.',
    "measured every minute. `log`: the Raft log; `state`: jobs and runs; `output`: job output; `results`: this node's attempt results; `kept`: large outputs; `reserve`: the disk reserve; `other`: everything else",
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
  carillon_disk_remaining_seconds: gauge(
    'Estimated time until only `min-free-mib` is free on the disk that holds the data directory.',
    'absent unless the disk is [filling up steadily](../monitoring.md#disk-usage); 0 once space is low',
  ),
  carillon_disk_free_files: gauge(
    'Free inodes on the disk that holds the data directory.',
    'absent if the file system does not count inodes',
  ),
  carillon_clock_ahead_seconds: gauge(
    "How far the leader's clock is ahead of the majority of servers.",
    "0 while the skew is within 10 s. Beyond that, the leader uses the majority's time",
  ),
  carillon_logged_time_ahead_seconds: gauge(
    "How far the time in the log is ahead of the servers' clocks. Nothing becomes due for that long.",
    '0 up to 30 s, and on followers',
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
  carillon_damaged: gauge(
    'Whether a part of the data directory is damaged: `state`, `log`, `output` or `node`.',
    'absent until damage is found, and 0 once it is healed. See `carillon doctor`',
    'part',
  ),
  carillon_damage_found_timestamp_seconds: gauge(
    'When damage to a part of the data directory was last found.',
    'check the disk, even if the node has healed itself',
    'part',
  ),
  carillon_state_comparisons_total: counter(
    "Comparisons of this server's state with another server's at the same log index.",
    'about one every ten seconds per server. Alert on `different`, which means state divergence',
    'outcome',
  ),
  carillon_state_scrubs_total: counter(
    "Completed background checks of this server's whole stored state.",
    'one after each start, and then one a day. `intact`, or `damaged`: check the disk',
    'outcome',
  ),
  carillon_state_scrub_seconds: gauge(
    'Duration of the last scrub, including its pauses.',
    'grows with the state, and is ten times longer on a busy server',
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
};
