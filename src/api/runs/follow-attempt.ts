/**
 * Streams the output of one attempt: from its node while it runs, then from the servers' output stores, with the same
 * offsets. Each chunk is fetched only after the client has consumed the previous one.
 */
import { isDeepStrictEqual } from 'node:util';
import { pauseOn } from '../../base/clock.ts';
import type { OutputPart } from '../../executors/executor.ts';
import { FINISH_TAIL_BYTES } from '../../executors/results/finishes.ts';
import type { WorkProgress } from '../../jobs/runs/progress.ts';
import type { AttemptView } from '../../scheduler/state/model/views.ts';
import type { ApiContext, LogEvent } from '../request.ts';
import { isOpen, readResult } from '../view-json.ts';
import { OutputText } from './output-text.ts';

/** An event and the output offset at which to resume after it; null after the last event. */
export interface AttemptEvent {
  readonly event: LogEvent;
  readonly next: number | null;
}

interface FollowOptions {
  readonly from: number;
  readonly isFollowing: boolean;
  /** Keep reading from the node after the attempt ends: it retains more output, or keeps stdout and stderr apart. */
  readonly isOnNode: boolean;
}

/** Maximum output per event. JSON escaping can grow it sixfold, and it must fit in a NATS message. */
const PART_BYTES = 64 * 1024;
/** Long-poll timeout for a node, which also bounds how long a dead node goes unnoticed. */
const WAIT_MS = 5_000;
/** Poll interval for an attempt that has not started, or whose result has not been applied here yet. */
const POLL_MS = 200;
/** How long to wait for the output of a just-finished attempt to reach a server. */
const ARRIVAL_MS = 5_000;

export async function* followAttempt(
  context: ApiContext,
  first: AttemptView,
  options: FollowOptions,
): AsyncGenerator<AttemptEvent> {
  const { backend } = context;
  const { id, nodeName, attempt } = first;
  const attemptRef = { execution: id, node_name: nodeName, attempt };
  const text = new OutputText(options.from);
  const toEvents = ({ from, bytes, streams = [] }: Omit<OutputPart, 'writtenBytes'>, isLast = false) =>
    splitByStream(from, bytes, streams).flatMap(([at, segment, stream], index, all) =>
      text
        .take(at, segment, isLast || index < all.length - 1, stream)
        .map((piece) => ({ event: { ...attemptRef, ...piece }, next: text.read })),
    );
  const fetchPart = (node: string, waitMs: number) =>
    backend.executions.outputPart(node, { execution: id, from: text.next, bytesMax: PART_BYTES, waitMs });

  let view = first;
  let progress: WorkProgress | undefined;
  while (isOpen(view.state)) {
    const part = await fetchPart(view.node, options.isFollowing ? WAIT_MS : 0);
    if (part !== null) {
      yield* toEvents(part);
      if (options.isFollowing && part.progress !== undefined && !isDeepStrictEqual(part.progress, progress)) {
        ({ progress } = part);
        yield { event: { type: 'progress', ...attemptRef, ...part.progress }, next: text.read };
      }
      if (!options.isFollowing && text.next >= part.writtenBytes) return;
      continue;
    }
    const newest = await backend.executions.get(view.job, id);
    // The job was deleted.
    if (newest === undefined) return;
    view = newest;
    if (!isOpen(view.state)) break;
    if (!options.isFollowing) return;
    await pauseOn(context.clock, POLL_MS);
  }

  const { outputBytes, state: outcome, reason, exitCode, signal } = view;
  while (options.isOnNode && text.next < outputBytes) {
    const part = await fetchPart(view.node, 0);
    // If the node has discarded the next bytes, fall back to the servers, which may still have them.
    if (part === null || (part.from > text.next && part.from >= outputBytes - view.storedBytes)) break;
    yield* toEvents(part, part.from + part.bytes.length >= outputBytes);
  }
  if (text.next < outputBytes) {
    const stored = await storedOutput(context, view);
    const start = outputBytes - stored.length;
    for (let at = Math.max(0, text.next - start); at < stored.length; at += PART_BYTES) {
      const bytes = stored.subarray(at, at + PART_BYTES);
      yield* toEvents({ from: start + at, bytes }, at + PART_BYTES >= stored.length);
    }
  }
  const ending = {
    outcome,
    reason,
    ...(view.reasonCode && { reason_code: view.reasonCode }),
    exit_code: exitCode,
    signal,
    result: readResult(view.result),
  };
  yield { event: { type: 'execution-ended', ...attemptRef, ...ending }, next: null };
}

/** Splits the bytes wherever the stream changes. */
function splitByStream(from: number, bytes: Uint8Array, changes: NonNullable<OutputPart['streams']>) {
  const all = changes.length === 0 ? [[from, 'both'] as const] : changes;
  return all.map(([start, stream], index) => {
    const end = all[index + 1]?.[0] ?? from + bytes.length;
    return [start, bytes.subarray(start - from, end - from), stream] as const;
  });
}

/** Returns the end of the output: from the output store or, failing that, the few KiB in the attempt's row. */
async function storedOutput({ backend }: ApiContext, view: AttemptView): Promise<Uint8Array> {
  const tail = bytesOfTail(view);
  if (view.storedBytes === 0) return tail;
  const search = { forMs: ARRIVAL_MS, waitMs: ARRIVAL_MS };
  return (await backend.executions.output(view.id, Number.POSITIVE_INFINITY, search)) ?? tail;
}

/** The row stores each invalid UTF-8 byte as a three-byte U+FFFD. Map it back to one byte to keep offsets right. */
function bytesOfTail({ outputTail, outputBytes }: AttemptView): Uint8Array {
  const bytes = Buffer.from(outputTail, 'utf8');
  if (bytes.length <= Math.min(outputBytes, FINISH_TAIL_BYTES)) return bytes;
  const parts = outputTail.split('\ufffd').map((part) => Buffer.from(part, 'utf8'));
  return Buffer.concat(parts.flatMap((part, index) => (index === 0 ? [part] : [NOT_UTF8, part])));
}

const NOT_UTF8 = Buffer.from([0xff]);
