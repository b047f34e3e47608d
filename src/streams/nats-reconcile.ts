/**
 * Reconciles a job, its ledger and its consumer, after any edit, restore or interruption. Each step can be repeated. An
 * existing consumer is never replaced, because a stream with interest retention would discard its messages.
 */
import { type ConsumerConfig, type ConsumerInfo, DeliverPolicy, type StreamInfo } from '@nats-io/jetstream';
import type { Job } from '../jobs/job.ts';
import type { StreamCursor } from '../jobs/runs/stream-cursor.ts';
import {
  addRange,
  canRun,
  changeFilter,
  changeStream,
  mapRanges,
  pass,
  type StreamProgress,
  type StreamSource,
} from '../jobs/runs/stream-ledger.ts';
import { isSubjectWithin, subjectsOverlap } from '../jobs/subjects.ts';
import { inactiveMsOf } from './consumer-history.ts';
import { subjectsOf, warningsOf } from './nats-features.ts';
import { isCreatedSince, positionAt } from './nats-gaps.ts';
import { lastStored, verifyCursor } from './nats-identity.ts';
import { recordPruned } from './nats-pruning.ts';
import type { StreamReader } from './nats-reader.ts';
import { filterOf, type NatsStream } from './nats-requests.ts';

/** A consumer that starts at the cursor's time starts this much earlier, in case the clocks of NATS servers differ. */
const CLOCK_SKEW_MS = 600_000;
/** Ends the description of a consumer that was set back or replaced without a request, so that later readers know. */
const RECOVERED = ' (recovered)';

export interface OpenConsumer {
  readonly consumer: ConsumerInfo;
  /** Set if a part of the filter can match nothing. */
  readonly problem: string | null;
}

/** Returns once every message that the consumer has passed has an outcome. */
export async function openConsumer(
  reader: StreamReader,
  before: StreamInfo,
  known?: ConsumerInfo,
): Promise<OpenConsumer> {
  const { stream, feed } = reader;
  const { view, signal, context, history } = reader.reading;
  const subjects = filtersOf(view.job);
  const problem = await checkFilter(stream, before, subjects);
  const { progress, isReplaced, isRecovered } = await startingPoint(reader, before, known);
  reader.startAt(progress.cursor, before);
  // The next reader could not tell that the consumer was missing. Another stream is recorded only once it is readable.
  if (feed.cursor?.stream === stream.name) await feed.write(progress);
  if (isReplaced) history.noteReplaced();

  signal.throwIfAborted();
  const start = startOf(view.job, before, progress.cursor);
  const description = `Carillon job ${view.job.name}${isRecovered ? RECOVERED : ''}`;
  const askedMs = context.clock.now();
  let consumer = known ?? (await stream.addConsumer(subjects, { description, ...start }));
  if (isRecovered && consumer.config.description !== description) consumer = await stream.setDescription(description);
  reader.keepsRanges = consumer.config.description?.endsWith(RECOVERED) === true;
  history.noteOpened(consumer, askedMs);
  if (known === undefined) history.noteActive(askedMs);
  if (!isSameFilter(filterOf(consumer), subjects)) consumer = await stream.setFilter(subjects);
  const observed = observe(reader, before, consumer);
  await catchUp(reader, withSource(progress, { observed }), { known, consumer, before });
  return { consumer, problem };
}

/** Logs new warnings, and returns what the ledger keeps for `job why` and for other leaders. */
function observe(
  { stream, reading }: StreamReader,
  info: StreamInfo,
  consumer: ConsumerInfo,
): NonNullable<StreamSource['observed']> {
  const { context, history, view } = reading;
  const warnings = warningsOf(info.config, consumer, filterOf(consumer)).map(
    (text) => `JetStream stream ${stream.name} ${text}`,
  );
  for (const warning of warnings)
    if (!history.loggedWarnings.includes(warning)) context.log.warn(warning, { job: view.job.name });
  history.loggedWarnings = warnings;
  return { streamCreatedMs: Date.parse(info.created), inactiveMs: inactiveMsOf(consumer.config), warnings };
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

interface Start {
  readonly progress: StreamProgress;
  /** The stream was recreated, or restored from an older copy. */
  readonly isReplaced: boolean;
  /** The consumer may be missing or set back without an operator's request. */
  readonly isRecovered: boolean;
}

async function startingPoint(reader: StreamReader, info: StreamInfo, known?: ConsumerInfo): Promise<Start> {
  const { context, history, view } = reader.reading;
  const fresh = freshProgress(reader, info, known);
  let stored = reader.feed.progress ?? fresh;
  const isSameStream = stored.cursor.stream === reader.stream.name;
  if (!isSameStream) stored = changeStream(await withUnread(reader, stored), fresh);
  const progress = await verifyCursor(reader, stored, info, known);
  const { cursor, ledger } = progress;
  const { unknownUntilMs } = ledger.source;
  const restoredMs = context.backend.jobs.restoredMs();
  const isRestored = unknownUntilMs === undefined ? ledger.source.restoredMs !== restoredMs : unknownUntilMs > 0;
  const isExposed = known === undefined && stored.ledger.source !== fresh.ledger.source;
  const isReplaced = progress !== stored;
  const isCopy = !isReplaced && isCreatedSince(info, stored);
  if (isCopy)
    context.log.warn(
      `JetStream stream ${cursor.stream} has a new creation time, as after a restore: if it had unread messages that the copy lacks, their loss cannot be detected`,
      { job: view.job.name },
    );
  const isMissing = isExposed && isSameStream;
  // A restored job's consumer was deleted with the job, which is no request to run its ranges either.
  const mayBeExpired = isMissing && (unknownUntilMs !== undefined || mayHaveExpired(reader, stored, info));
  const isRecovered = isReplaced || history.isReplaced || mayBeExpired || (isMissing && isCopy);
  if (known !== undefined && !isRestored) return { progress, isReplaced, isRecovered };

  // The old cluster may have run a range since the backup. Deleting the consumer is a request to run the ranges.
  const changed = mapRanges(ledger, (range) => {
    if (range.state === 'dismissed' || !canRun(ledger, range)) return range;
    if (isRestored) return { ...range, reason: 'unknown', state: 'open' };
    return isSameStream && !isRecovered ? { ...range, state: 'running' } : range;
  });
  const start = withUnprotected({ cursor, ledger: changed }, info, { isRestored, isExposed });
  return {
    progress:
      isRestored && mayBeExpired ? await passSinceBackup(reader, start, info, unknownUntilMs ?? restoredMs) : start,
    isReplaced,
    isRecovered,
  };
}

/** Only the consumer knew which messages the old cluster ran, except in a work queue, which has removed those. */
async function passSinceBackup(
  { stream, reading }: StreamReader,
  progress: StreamProgress,
  info: StreamInfo,
  untilMs: number,
): Promise<StreamProgress> {
  if (info.config.retention === 'workqueue') return progress;
  const { clock } = reading.context;
  const next = await stream.next(progress.cursor.sequence + 1, progress.ledger.source.subjects);
  const end = await lastStored(stream, info, { sequence: info.state.last_seq, storedMs: untilMs });
  const mayHaveRun = next && end && next.seq <= end.sequence && end.storedMs >= (reading.view.job.startsAtMs ?? 0);
  return mayHaveRun ? pass(progress, end, { reason: 'unknown', state: 'open', recordedMs: clock.now() }) : progress;
}

/** The missing consumer was in use at the cursor's time. */
function mayHaveExpired({ reading }: StreamReader, progress: StreamProgress, info: StreamInfo): boolean {
  const inactiveMs = progress.ledger.source.observed?.inactiveMs ?? inactiveMsOf(info.config.consumer_limits);
  const recorded = { inactiveMs, activeMs: progress.cursor.storedMs };
  return reading.history.mayHaveExpired(recorded, reading.context.clock.now());
}

/** For a stream without a ledger. A cursor stored before level 13 has none. */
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

function startOf(job: Job, info: StreamInfo, given: StreamCursor): Partial<ConsumerConfig> {
  const { sequence = 0, storedMs = 0 } = given.stream === job.natsStream ? given : {};
  const fromMs = Math.max(job.startsAtMs ?? 0, storedMs - CLOCK_SKEW_MS);
  if (fromMs <= 0 || info.config.retention === 'workqueue') return { deliver_policy: DeliverPolicy.All };
  return fromMs <= storedMs && sequence <= info.state.last_seq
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
  const { unknownUntilMs: _unknownUntilMs, ...source } = start.ledger.source;
  const info = await stream.info();
  const [nowMs, restoredMs] = [context.clock.now(), context.backend.jobs.restoredMs()];
  const isRestored = source.restoredMs !== restoredMs;
  const { ack_floor: floor, delivered, config } = consumer;
  const hasAcknowledgements = floor.consumer_seq > 0 && config.ack_policy !== 'none';
  let progress: StreamProgress = { ...start, ledger: { ...start.ledger, source: { ...source, restoredMs } } };
  if (delivered.consumer_seq === 0) {
    const isSkipping = config.opt_start_time !== undefined && (view.job.startsAtMs ?? 0) > start.cursor.storedMs;
    if (isSkipping) progress = pass(progress, positionAt(info, delivered.stream_seq, nowMs));
  } else if (floor.stream_seq > start.cursor.sequence && (isRestored || hasAcknowledgements)) {
    // The floor also passes other subjects and discarded messages. Anything else was acknowledged by another cluster.
    const next = await stream.next(start.cursor.sequence + 1, source.subjects);
    const isStored = next !== undefined && next.seq <= floor.stream_seq;
    const outcome = { reason: 'unknown', state: isStored ? 'open' : 'gone', recordedMs: nowMs } as const;
    if (isStored || (isRestored && info.state.first_seq > start.cursor.sequence + 1))
      progress = pass(progress, positionAt(info, Math.min(floor.stream_seq, info.state.last_seq), nowMs), outcome);
  }
  const isChanged = !isSameFilter(source.subjects, filterOf(consumer));
  // A stream that was cut short may end before its consumer's position.
  const last = Math.min(await lastPassed(stream, source.subjects, { known, consumer, before }), info.state.last_seq);
  const wasMissing = known === undefined && source.unprotected !== undefined;
  const wasReverted = known !== undefined && !isChanged && !isSameFilter(filterOf(known), source.subjects);
  await feed.write(withUnprotected(progress, info, { isRestored, isExposed: wasMissing || wasReverted }));
  await reader.readStored(progress.cursor.sequence, last, source.subjects);
  await reader.passTo(last);
  if (!isChanged) return;
  await recordPruned(stream, info.config, feed);
  await feed.update((current) =>
    withUnprotected(changeFilter(current, filterOf(consumer), nowMs), info, { isRestored, isExposed: true }),
  );
}
