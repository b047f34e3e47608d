/**
 * Reconciles a job, its ledger and its consumer, after any edit, restore or interruption. Each step can be repeated. An
 * existing consumer is never replaced, because a stream with interest retention would discard its messages.
 */
import { type ConsumerConfig, type ConsumerInfo, DeliverPolicy, type StreamInfo } from '@nats-io/jetstream';
import { levelOf } from '../../base/features.ts';
import type { Job } from '../../jobs/job.ts';
import type { StreamCursor } from '../../jobs/runs/stream-cursor.ts';
import {
  addRange,
  canRun,
  changeFilter,
  changeStream,
  mapRanges,
  pass,
  type StreamProgress,
  type StreamSource,
} from '../../jobs/runs/stream-ledger.ts';
import { isSubjectWithin, subjectsOverlap } from '../../jobs/subjects.ts';
import { positionAt, subjectsOf } from './nats-gaps.ts';
import type { StreamReader } from './nats-reader.ts';
import { filterOf, type NatsStream } from './nats-requests.ts';

/** A consumer that starts at the cursor's time starts this much earlier, in case the clocks of NATS servers differ. */
const CLOCK_SKEW_MS = 600_000;

export interface OpenConsumer {
  readonly consumer: ConsumerInfo;
  /** Set if a part of the filter can match nothing. */
  readonly problem: string | null;
}

/** Returns once every message that the consumer has passed has an outcome. */
export async function openConsumer(reader: StreamReader): Promise<OpenConsumer> {
  const { stream, feed } = reader;
  const { view, signal, context } = reader.reading;
  const subjects = filtersOf(view.job);
  const known = await stream.consumer();
  const before = await stream.info();
  const problem = await checkFilter(stream, before, subjects);
  const hasLedger = context.backend.cluster.facts().level >= levelOf('stream-ranges');
  const progress = hasLedger ? await startingPoint(reader, before, known) : undefined;
  if (progress !== undefined) reader.startAt(progress.cursor, before);
  // The next reader could not tell that the consumer was missing. Another stream is recorded only once it is readable.
  if (progress !== undefined && feed.cursor?.stream === stream.name) await feed.write(progress);

  signal.throwIfAborted();
  const start = startOf(view.job, before, progress?.cursor ?? feed.cursor, hasLedger);
  let consumer =
    known ?? (await stream.addConsumer(subjects, { description: `Carillon job ${view.job.name}`, ...start }));
  if (!isSameFilter(filterOf(consumer), subjects)) consumer = await stream.setFilter(subjects);
  if (progress !== undefined) await catchUp(reader, progress, { known, consumer, before });
  else if (consumer.num_ack_pending > 0)
    await reader.readStored(consumer.ack_floor.stream_seq, consumer.delivered.stream_seq, subjects);
  return { consumer, problem };
}

/** NATS refuses a filter that another one covers. */
function filtersOf({ natsSubjects }: Job): readonly string[] {
  const all = natsSubjects ?? ['>'];
  return all.filter((subject) => !all.some((other) => other !== subject && isSubjectWithin(subject, other)));
}

function isSameFilter(left: readonly string[], right: readonly string[]): boolean {
  return left.join(' ') === right.join(' ');
}

/** Throws if the filter can match nothing, because the consumer would then pass every message. */
async function checkFilter(stream: NatsStream, info: StreamInfo, subjects: readonly string[]): Promise<string | null> {
  const stored = subjectsOf(info.config) ?? ['>'];
  const unmatched: string[] = [];
  for (const subject of subjects)
    if (!stored.some((other) => subjectsOverlap(subject, other)) && (await stream.next(1, [subject])) === undefined)
      unmatched.push(subject);
  const problem = `nats_subjects has ${unmatched.join(', ')}, but stream ${stream.name} stores only ${stored.join(', ')}`;
  if (unmatched.length === subjects.length) throw new Error(problem);
  return unmatched.length === 0 ? null : problem;
}

async function startingPoint(reader: StreamReader, info: StreamInfo, known?: ConsumerInfo): Promise<StreamProgress> {
  const restoredMs = reader.reading.context.backend.jobs.restoredMs();
  const fresh = freshProgress(reader, info, known);
  let progress = reader.feed.progress ?? fresh;
  const isSameStream = progress.cursor.stream === reader.stream.name;
  if (!isSameStream) progress = changeStream(await withUnread(reader, progress), fresh);
  const isRestored = progress.ledger.source.restoredMs !== restoredMs;
  if (known !== undefined && !isRestored) return progress;

  const { cursor, ledger } = progress;
  if (isRecreated(info, cursor)) {
    const { isInherited: _isInherited, ...source } = { ...fresh.ledger.source, filterFrom: 1 };
    const old = mapRanges(ledger, (range) =>
      range.state === 'dismissed' || range.except.length > 0 ? [] : { ...range, state: 'gone' },
    );
    return { cursor: { ...cursor, sequence: 0, storedMs: 0 }, ledger: { ...old, source } };
  }
  // The old cluster may have run a range since the backup. Deleting the consumer is a request to run the ranges.
  const changed = mapRanges(ledger, (range) => {
    if (range.state === 'dismissed' || !canRun(ledger, range)) return range;
    if (isRestored) return { ...range, reason: 'unknown', state: 'open' };
    return isSameStream ? { ...range, state: 'running' } : range;
  });
  const isExposed = known === undefined && ledger.source !== fresh.ledger.source;
  return withUnprotected({ cursor, ledger: changed }, info, { isRestored, isExposed });
}

/** For a stream without a ledger. The job may have read it below feature level 13. */
function freshProgress(
  { stream, feed, reading }: StreamReader,
  info: StreamInfo,
  known?: ConsumerInfo,
): StreamProgress {
  const { view, context } = reading;
  const inherited = feed.cursor?.stream === stream.name ? feed.cursor : undefined;
  const restoredMs = context.backend.jobs.restoredMs();
  // A consumer from before a restore may have delivered to the old cluster.
  const isRestored = known !== undefined && Math.max(view.createdMs, inherited?.storedMs ?? 0) < restoredMs;
  const beforeFirst = Math.max(0, info.state.first_seq - 1);
  const sequence = Math.max(inherited?.sequence ?? 0, isRestored ? 0 : beforeFirst);
  const source: StreamSource = {
    stream: stream.name,
    subjects: known === undefined ? filtersOf(view.job) : filterOf(known),
    filterFrom: beforeFirst + 1,
    initialLast: info.state.last_seq,
    restoredMs: isRestored ? 0 : restoredMs,
    ...(inherited && { isInherited: true }),
  };
  return {
    cursor: { stream: stream.name, sequence, storedMs: inherited?.storedMs ?? 0 },
    ledger: { revision: 0, requests: 0, source, earlier: [], ranges: [] },
  };
}

/** Records what the job leaves unread in its previous stream. If that stream is out of reach, the change must proceed. */
async function withUnread(reader: StreamReader, progress: StreamProgress): Promise<StreamProgress> {
  const { cursor, ledger } = progress;
  const previous = reader.stream.sibling(cursor.stream);
  const first = cursor.sequence + 1;
  const [unread, info] = await Promise.all([previous.next(first, ledger.source.subjects), previous.info()]).catch(
    () => [],
  );
  if (unread === undefined || info === undefined) return progress;
  const recordedMs = reader.reading.context.clock.now();
  const { sequence: last, storedMs } = positionAt(info, info.state.last_seq, recordedMs);
  return { cursor, ledger: addRange(ledger, { first, last, storedMs, reason: 'stream-changed', recordedMs }) };
}

/** A rebuilt mirror is not recreated: it keeps the sequence numbers and times. */
function isRecreated({ state, config }: StreamInfo, cursor: StreamCursor): boolean {
  if (state.messages === 0) return state.last_seq < cursor.sequence && !config.mirror;
  return state.first_seq <= cursor.sequence && Date.parse(state.first_ts) > cursor.storedMs;
}

/** The old cluster's acknowledgements remove messages, and so does a lack of interest (`isExposed`). */
function withUnprotected(
  progress: StreamProgress,
  { config: { retention }, state }: StreamInfo,
  { isRestored, isExposed }: { readonly isRestored: boolean; readonly isExposed: boolean },
): StreamProgress {
  if (isRestored ? retention === 'limits' : !isExposed || retention !== 'interest') return progress;
  return withSource(progress, { unprotected: { last: state.last_seq, reason: isRestored ? 'unknown' : 'discarded' } });
}

function withSource({ cursor, ledger }: StreamProgress, fields: Partial<StreamSource>): StreamProgress {
  return { cursor, ledger: { ...ledger, source: { ...ledger.source, ...fields } } };
}

/** Only with a ledger is the cursor known not to be from before the stream was recreated. */
function startOf(job: Job, info: StreamInfo, given: StreamCursor | null, hasLedger: boolean): Partial<ConsumerConfig> {
  const { sequence = 0, storedMs = 0 } = given?.stream === job.natsStream ? given : {};
  const fromMs = Math.max(job.startsAtMs ?? 0, storedMs - CLOCK_SKEW_MS);
  if (fromMs <= 0 || info.config.retention === 'workqueue') return { deliver_policy: DeliverPolicy.All };
  return hasLedger && fromMs <= storedMs && sequence <= info.state.last_seq
    ? { deliver_policy: DeliverPolicy.StartSequence, opt_start_seq: sequence + 1 }
    : { deliver_policy: DeliverPolicy.StartTime, opt_start_time: new Date(fromMs).toISOString() };
}

interface ConsumerChange {
  readonly known: ConsumerInfo | undefined;
  readonly consumer: ConsumerInfo;
  /** The stream before the consumer's filter was set. Later messages belong to the new filter. */
  readonly before: StreamInfo;
}

/**
 * Under an earlier filter, the consumer may have passed everything before that filter's next message. Not every version
 * of NATS reports that, and an interrupted reader may have set a filter without recording it.
 */
async function lastPassed(
  stream: NatsStream,
  recorded: readonly string[],
  { known, consumer, before }: ConsumerChange,
): Promise<number> {
  let last = consumer.delivered.stream_seq;
  for (const subjects of known === undefined ? [] : [recorded, filterOf(known)]) {
    if (isSameFilter(subjects, filterOf(consumer))) continue;
    const { seq = Number.POSITIVE_INFINITY } = (await stream.next(last + 1, subjects)) ?? {};
    last = Math.max(last, Math.min(seq - 1, before.state.last_seq));
  }
  return last;
}

/** Brings the cursor to the consumer's position under the recorded filter, and then records the consumer's filter. */
async function catchUp(
  reader: StreamReader,
  start: StreamProgress,
  { known, consumer, before }: ConsumerChange,
): Promise<void> {
  const { stream, feed } = reader;
  const { context, view } = reader.reading;
  const { source } = start.ledger;
  const info = await stream.info();
  const [nowMs, restoredMs] = [context.clock.now(), context.backend.jobs.restoredMs()];
  const isRestored = source.restoredMs !== restoredMs;
  const { ack_floor: floor, delivered, config } = consumer;
  let progress = withSource(start, { restoredMs });
  if (delivered.consumer_seq === 0) {
    const isSkipping = config.opt_start_time !== undefined && (view.job.startsAtMs ?? 0) > start.cursor.storedMs;
    if (isSkipping) progress = pass(progress, positionAt(info, delivered.stream_seq, nowMs));
  } else if (floor.stream_seq > start.cursor.sequence) {
    // The floor also passes other subjects and discarded messages. Anything else was acknowledged by another cluster.
    const next = await stream.next(start.cursor.sequence + 1, source.subjects);
    const isStored = next !== undefined && next.seq <= floor.stream_seq;
    const outcome = { reason: 'unknown', state: isStored ? 'open' : 'gone', recordedMs: nowMs } as const;
    if (isStored || (isRestored && info.state.first_seq > start.cursor.sequence + 1))
      progress = pass(progress, positionAt(info, floor.stream_seq, nowMs), outcome);
  }
  const isChanged = !isSameFilter(source.subjects, filterOf(consumer));
  const last = await lastPassed(stream, source.subjects, { known, consumer, before });
  const wasMissing = known === undefined && source.unprotected !== undefined;
  const wasReverted = known !== undefined && !isChanged && !isSameFilter(filterOf(known), source.subjects);
  await feed.write(withUnprotected(progress, info, { isRestored, isExposed: wasMissing || wasReverted }));
  // A stream that was itself restored may end before the cursor.
  const after = progress.cursor.sequence > info.state.last_seq ? floor.stream_seq : progress.cursor.sequence;
  await reader.readStored(after, last, source.subjects);
  await reader.passTo(last);
  if (!isChanged) return;
  await feed.update((current) =>
    withUnprotected(changeFilter(current, filterOf(consumer), nowMs), info, { isRestored, isExposed: true }),
  );
}
