/** What the settings of a stream and its consumer mean for a job: which stop it, and which limit the record of losses. */
import type { ConsumerInfo, JsMsg, StoredMsg, StreamConfig } from '@nats-io/jetstream';
import type { MsgHdrs } from 'nats';
import { headersOf } from '../api/transports/nats-message.ts';
import { isCovered } from '../jobs/runs/stream-ranges.ts';

/** Why the consumer must not be read now. */
export function obstacleOf({ name, paused, config }: ConsumerInfo): string | undefined {
  if (paused) return `consumer ${name} is paused in NATS until ${config.pause_until}, so messages wait in the stream`;
  if (config.deliver_subject) return `consumer ${name} is a push consumer: delete it`;
  if (config.deliver_policy === 'last_per_subject')
    return `consumer ${name} skips messages (deliver_policy): delete it`;
  return config.priority_groups?.length ? `consumer ${name} has priority_groups: remove them` : undefined;
}

/** At this limit NATS delivers no new messages, and those that are read from the stream cannot be acknowledged. */
export function ackLimitProblemOf({ config, num_ack_pending: pending }: ConsumerInfo): string | null {
  const { max_ack_pending: max = 0 } = config;
  if (max <= 0 || pending < max) return null;
  return `the consumer has reached max_ack_pending (${max}), so new messages run late and stay in the stream: raise it, or purge the messages kept for ranges or schedules`;
}

/** Each text continues "JetStream stream NAME". */
export function warningsOf(stream: StreamConfig, { config }: ConsumerInfo, subjects: readonly string[]): string[] {
  const used = (settings: Readonly<Record<string, unknown>>): string[] =>
    Object.keys(settings).filter((name) => settings[name]);
  const isInterest = stream.retention === 'interest';
  const removing = used({
    allow_msg_ttl: stream.allow_msg_ttl,
    allow_rollup_hdrs: stream.allow_rollup_hdrs,
    max_msgs_per_subject: stream.max_msgs_per_subject > 0 && !stream.discard_new_per_subject,
    'a consumer with max_deliver': isInterest && (config.max_deliver ?? 0) > 0,
    'a consumer with ack_policy none': isInterest && config.ack_policy === 'none',
  });
  return [
    removing.length > 0 &&
      !readsAll(stream, subjects) &&
      `has ${removing.join(' and ')}, so with a filter the record of lost messages is inexact: give the job a stream of its own`,
    isCopy(stream) && 'copies other streams, so messages that they lose first may go unrecorded',
    hasControlMessages(stream) &&
      'stores delete markers or message schedules, which start no runs, and look like lost messages if they are removed unread',
    config.mem_storage === true &&
      stream.storage !== 'memory' &&
      'has a consumer with mem_storage, so a restart of NATS deletes it, which runs the open ranges',
  ].filter((warning) => warning !== false);
}

/** Whether every sequence number of the stream is that of a message for the job. */
export function readsAll(config: StreamConfig, subjects: readonly string[]): boolean {
  return !isFilteredMirror(config) && (subjectsOf(config) ?? ['>']).every((subject) => isCovered(subject, subjects));
}

/** Undefined if the stream may store other subjects too. */
export function subjectsOf(config: StreamConfig): readonly string[] | undefined {
  return isCopy(config) || config.subject_transform ? undefined : config.subjects;
}

/** It skips the sequence numbers of the messages that it does not copy. */
export function isFilteredMirror({ mirror }: StreamConfig): boolean {
  const filters = [mirror?.filter_subject, ...(mirror?.subject_transforms ?? []).map(({ src }) => src)];
  return filters.some((filter) => filter && filter !== '>');
}

export function hasControlMessages(config: StreamConfig): boolean {
  return Boolean(config.subject_delete_marker_ttl || config.allow_msg_schedules);
}

/** A marker reports that a subject's last message has expired. A schedule tells NATS to publish a message later. */
export function controlKindOf(message: JsMsg | StoredMsg, config: StreamConfig): 'marker' | 'schedule' | undefined {
  const headers = storedHeaders(message);
  if (headers?.has('Nats-Marker-Reason') && message.data.byteLength === 0) return 'marker';
  return headers?.has('Nats-Schedule') && (config.allow_msg_schedules || isCopy(config)) ? 'schedule' : undefined;
}

/** A consumer with `headers_only` delivers the size in place of the body. */
export function lacksBody(message: JsMsg): boolean {
  return message.data.byteLength === 0 && storedHeaders(message)?.has('Nats-Msg-Size') === true;
}

export function storedHeaders(message: JsMsg | StoredMsg): MsgHdrs | undefined {
  return headersOf({
    get headers() {
      return 'ack' in message ? message.headers : message.header;
    },
  });
}

function isCopy({ mirror, sources }: StreamConfig): boolean {
  return Boolean(mirror || sources?.length);
}
