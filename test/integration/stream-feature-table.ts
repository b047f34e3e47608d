/** Every field of `StreamConfig` and `ConsumerConfig` in nats-server, for `stream-features.test.ts`. */
import { nanos } from 'nats';

/** After a change of the packaged version, compare this file with its `server/stream.go` and `server/consumer.go`. */
export const REVIEWED_VERSION = '2.15.4';

export interface Feature {
  /** In all texts, `NAME` stands for the stream's name. With `mirror` or `sources`, publishers use `NAME-origin`. */
  readonly stream?: Readonly<Record<string, unknown>>;
  /** An operator replaces the job's consumer with one that has these settings. */
  readonly consumer?: Readonly<Record<string, unknown>>;
  /** Applied to the stream from the end of the outage until a loss is recorded. */
  readonly update?: Readonly<Record<string, unknown>>;
  /** By message number. Messages 4 to 8 are published during an outage. One with `Nats-Msg-Id` is published twice. */
  readonly headers?: Readonly<Record<number, Readonly<Record<string, string>>>>;
  /** The messages that NATS removes before the job can read them. */
  readonly lost?: readonly number[];
  /** With a filter, the losses cannot be detected, so `job why` must warn about this setting. */
  readonly undetected?: string;
  /** Part of the warning in `job why`, for a job with a filter. Without it, there must be none. */
  readonly warning?: string;
}

const TTL = { 'Nats-TTL': '1s' };
const HOUR = nanos(3_600_000);
const ORIGIN = { name: 'NAME-origin' };
const COPY = { warning: 'copies other streams' };
const WITH_TTL = { warning: 'allow_msg_ttl' };
const batch = (sequence: number) => ({ 'Nats-Batch-Id': 'b', 'Nats-Batch-Sequence': `${sequence}` });

function perRetention(name: string, feature: Feature): Record<string, Feature> {
  return Object.fromEntries(
    ['limits', 'interest', 'workqueue'].map((retention) => [
      `${name}-${retention}`,
      { ...feature, stream: { ...feature.stream, retention } },
    ]),
  );
}

export const FEATURES: Readonly<Record<string, Feature>> = {
  ...perRetention('plain', { stream: { description: 'orders', metadata: { team: 'shop' }, max_consumers: 1 } }),
  ...perRetention('count', { update: { max_msgs: 1 }, lost: [4, 5, 6, 7] }),
  ...perRetention('age', { update: { max_age: nanos(3_000), duplicate_window: nanos(1_000) }, lost: [4, 5, 6, 7, 8] }),
  ...perRetention('ttl', { stream: { allow_msg_ttl: true }, headers: { 4: TTL, 8: TTL }, lost: [4, 8], ...WITH_TTL }),
  'ttl-unused': { stream: { allow_msg_ttl: true }, ...WITH_TTL },
  'ttl-unused-workqueue': { stream: { allow_msg_ttl: true, retention: 'workqueue' }, ...WITH_TTL },
  bytes: { update: { max_bytes: 100 }, lost: [4, 5, 6] },
  'per-subject': { update: { max_msgs_per_subject: 1 }, lost: [4, 5, 6], warning: 'max_msgs_per_subject' },
  'per-subject-discard-new': {
    stream: { retention: 'workqueue', discard: 'new' },
    update: { max_msgs_per_subject: 1 },
    lost: [4, 5, 6],
    warning: 'max_msgs_per_subject',
  },
  'refusing-limits': {
    stream: { discard: 'new', discard_new_per_subject: true, max_msgs: 10, max_msgs_per_subject: 6, max_msg_size: 9 },
  },
  'rollup-all': {
    stream: { allow_rollup_hdrs: true },
    headers: { 6: { 'Nats-Rollup': 'all' } },
    lost: [4, 5],
    warning: 'allow_rollup_hdrs',
  },
  'rollup-subject': {
    stream: { allow_rollup_hdrs: true },
    headers: { 6: { 'Nats-Rollup': 'sub' } },
    lost: [4],
    undetected: 'allow_rollup_hdrs',
  },
  markers: {
    stream: { allow_msg_ttl: true, subject_delete_marker_ttl: HOUR },
    update: { max_age: nanos(3_000), duplicate_window: nanos(1_000) },
    lost: [4, 5, 6, 7, 8],
    warning: 'delete markers',
  },
  schedules: {
    stream: { allow_msg_schedules: true },
    headers: { 4: { 'Nats-Schedule': '@at 2100-01-01T00:00:00Z', 'Nats-Schedule-Target': 'NAME.later' } },
    warning: 'message schedules',
  },
  batches: {
    stream: { allow_atomic: true, allow_batched: true },
    headers: { 4: batch(1), 5: batch(2), 6: { ...batch(3), 'Nats-Batch-Commit': '1' } },
  },
  duplicates: { stream: { duplicate_window: HOUR }, headers: { 3: { 'Nats-Msg-Id': 'a' }, 4: { 'Nats-Msg-Id': 'b' } } },
  counter: { stream: { allow_msg_counter: true } },
  memory: { stream: { storage: 'memory' } },
  files: { stream: { compression: 's2', persist_mode: 'async', deny_delete: true, deny_purge: true } },
  sealed: { update: { sealed: true } },
  silent: { stream: { no_ack: true } },
  offset: { stream: { first_seq: 1_000 } },
  transform: { stream: { subjects: ['in.NAME.>'], subject_transform: { src: 'in.NAME.>', dest: 'NAME.>' } } },
  republish: { stream: { republish: { src: '>', dest: 'out.>' }, allow_direct: true } },
  mirror: { stream: { mirror: ORIGIN, mirror_direct: true }, ...COPY },
  'filtered-mirror': { stream: { mirror: { ...ORIGIN, filter_subject: 'NAME.eu' } }, ...COPY },
  sources: { stream: { sources: [ORIGIN] }, ...COPY },
  'consumer-limits': { stream: { consumer_limits: { max_ack_pending: 1, inactive_threshold: HOUR } } },
  'late-start': { consumer: { deliver_policy: 'by_start_sequence', opt_start_seq: 7 } },
  'start-time': { consumer: { deliver_policy: 'by_start_time', opt_start_time: '2020-01-01T00:00:00Z' } },
  'other-filter': { consumer: { filter_subject: '', filter_subjects: ['NAME.us', 'NAME.asia'] } },
  'ack-all': { consumer: { ack_policy: 'all' } },
  'ack-none': { consumer: { ack_policy: 'none', max_ack_pending: 0 } },
  redelivery: { consumer: { ack_wait: nanos(1), backoff: [nanos(1), nanos(2)], max_deliver: 3 } },
  'one-delivery': { stream: { retention: 'interest' }, consumer: { max_deliver: 1 }, warning: 'max_deliver' },
  'headers-only': { consumer: { headers_only: true } },
  'pull-limits': {
    consumer: { max_waiting: 1, max_ack_pending: 1, max_batch: 2, max_expires: nanos(2_000), max_bytes: 1_000 },
  },
  replay: { consumer: { replay_policy: 'original', sample_freq: '100%', inactive_threshold: HOUR } },
  'consumer-in-memory': { consumer: { mem_storage: true }, warning: 'mem_storage' },
};

/** Consumer settings under which messages must wait, by the reason in `job why`. */
export const OBSTACLES: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  'paused in NATS until 2100': { pause_until: '2100-01-01T00:00:00Z' },
  'has priority_groups': { priority_groups: ['a'], priority_policy: 'pinned_client', priority_timeout: HOUR },
  'skips messages': { deliver_policy: 'last_per_subject', filter_subject: '>' },
  'is a push consumer': {
    deliver_subject: 'pushed',
    deliver_group: 'a',
    flow_control: true,
    idle_heartbeat: HOUR,
    rate_limit_bps: 1e6,
    max_waiting: 0,
  },
};

/** Names; which servers of a NATS cluster store the data; and what NATS sets on the consumers of its own mirrors. */
export const UNTESTED_FIELDS = ['name', 'durable_name', 'num_replicas', 'placement', 'direct', 'sourcing'];
