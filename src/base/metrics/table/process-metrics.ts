/** Metrics of one node's slots, exporters, threads and API. */
import { counter, FAST, gauge, histogram, type MetricDefinition, SLOW } from './definition.ts';

export const PROCESS_METRICS: Readonly<Record<string, MetricDefinition>> = {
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
  carillon_expiry_timestamp_seconds: gauge(
    'When a certificate, or a token, credential or calendar in use, expires.',
    'see [the kinds](monitoring.md#expiry). A node reports up to 100 of each',
    'kind',
    'name',
  ),
  carillon_expiry_warning_timestamp_seconds: gauge(
    'When the warnings about an expiry start.',
    'alert once `time()` has passed it',
    'kind',
    'name',
  ),
  carillon_http_certificate_days: gauge(
    'Deprecated. Days until the HTTPS certificate expires; negative once it has expired.',
    'use `carillon_expiry_timestamp_seconds` instead; `promtool check metrics` rejects the unit in this name',
  ),
  carillon_cluster_certificate_days: gauge(
    "Deprecated. Days until this server's certificate from the cluster's CA expires.",
    'use `carillon_expiry_timestamp_seconds` instead; `promtool check metrics` rejects the unit in this name',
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
