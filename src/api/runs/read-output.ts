/** Reads attempt output for responses: its last few KiB (the tail) from the state, or more from an output store. */

import { type Clock, withinTime } from '../../base/clock.ts';
import { continuationBytes, decodeOutput } from '../../base/text/decode.ts';
import type { OutputPart } from '../../executors/executor.ts';
import { FINISH_TAIL_BYTES } from '../../executors/results/finishes.ts';
import type { AttemptView } from '../../scheduler/state/model/views.ts';
import type { ApiContext } from '../request.ts';
import { isOpen, type OutputText } from '../view-json.ts';
import type { OutputSearch } from './execution-reads.ts';
import { withEndingLine } from './output-text.ts';

/** Four times Dkron's limit per output. */
const OUTPUT_BYTES_MAX = 1024 * 1024;
const ANSWER_BYTES_MAX = 8 * 1024 * 1024;
/** Time budget per response for querying other servers. */
const SEARCH_MS = 1_000;
/** Under load, output can arrive after its result. Wait this long rather than return it truncated. */
export const ARRIVAL_MS = SEARCH_MS;

interface WithOutput {
  readonly view: AttemptView;
  readonly output: OutputText;
}

/** Returns at most the last `bytesMax` bytes of each output, waiting up to `waitMs` for output still in transit. */
export async function readOutputs(
  context: ApiContext,
  views: readonly AttemptView[],
  bytesMax: number | null,
  waitMs = 0,
): Promise<readonly WithOutput[]> {
  const wantedMax = Math.min(bytesMax ?? OUTPUT_BYTES_MAX, OUTPUT_BYTES_MAX);
  const sizes = views.map(({ outputTail, storedBytes }) => {
    const tailBytes = Buffer.byteLength(outputTail, 'utf8');
    return { tailBytes, wantedBytes: Math.min(wantedMax, Math.max(tailBytes, storedBytes)) };
  });
  const shares = allocateOutputBytes(sizes, ANSWER_BYTES_MAX);
  const searchNow = searchFrom(context.clock, waitMs);
  const statuses = await fetchLiveStatus(context, views);
  const read: WithOutput[] = [];
  for (const [index, view] of views.entries()) {
    const output = await readOutput(context, view, shares[index] ?? 0, searchNow);
    read.push({ view, output: { ...withEnding(view, output, bytesMax), ...statuses.get(view.id) } });
  }
  return read;
}

/** Appends the failure reason, which counts towards `bytesMax`. */
function withEnding({ state, reason }: AttemptView, output: OutputText, bytesMax: number | null): OutputText {
  const ended = { outcome: isOpen(state) ? null : state, reason };
  const text = withEndingLine(output.text, ended);
  if (bytesMax === null || text === output.text) return { ...output, text };
  return endOf(Buffer.from(text, 'utf8'), bytesMax, output.isTruncated);
}

/** For active attempts, whose output is not stored yet. */
export async function readActiveOutputs(
  context: ApiContext,
  views: readonly AttemptView[],
): Promise<readonly WithOutput[]> {
  const statuses = await fetchLiveStatus(context, views);
  return views.map((view) => ({ view, output: { ...tailOf(view), ...statuses.get(view.id) } }));
}

/** Returns the output's tail: the last few KiB, which are kept in the attempt's row, not in the output store. */
export function tailOf(view: AttemptView): OutputText {
  return endOf(Buffer.from(view.outputTail, 'utf8'), OUTPUT_BYTES_MAX, isMoreThanTail(view));
}

async function readOutput(
  { backend }: ApiContext,
  view: AttemptView,
  bytesMax: number,
  searchNow: () => OutputSearch,
): Promise<OutputText> {
  const tail = Buffer.from(view.outputTail, 'utf8');
  // A row holds at most this many raw bytes, although the decoded text may be longer.
  const tailBytes = Math.min(tail.byteLength, FINISH_TAIL_BYTES);
  const isInStore = view.storedBytes > 0 && bytesMax > 0;
  if (isInStore && (bytesMax > tailBytes || view.outputTail.includes('\ufffd'))) {
    const stored = await backend.executions.output(view.id, bytesMax, searchNow());
    if (stored !== undefined) return endOf(stored, bytesMax, view.outputBytes > stored.byteLength);
  }
  return endOf(tail, bytesMax, isMoreThanTail(view));
}

/** Whether the output is longer than its tail. Decoding can lengthen a tail, because invalid UTF-8 bytes expand. */
function isMoreThanTail({ outputBytes, outputTail }: AttemptView): boolean {
  return outputBytes > FINISH_TAIL_BYTES || outputBytes > Buffer.byteLength(outputTail, 'utf8');
}

function endOf(bytes: Uint8Array, bytesMax: number, isCutAlready: boolean): OutputText {
  const isTruncated = isCutAlready || bytes.byteLength > bytesMax;
  const kept = bytes.subarray(Math.max(0, bytes.byteLength - bytesMax));
  return { text: decodeOutput(isTruncated ? kept.subarray(continuationBytes(kept)) : kept), isTruncated };
}

/** Returns a function that gives the response's remaining time budget. */
function searchFrom(clock: Clock, waitMs: number): () => OutputSearch {
  const fromMs = clock.monotonic();
  return () => {
    const spentMs = clock.monotonic() - fromMs;
    return { forMs: Math.max(0, SEARCH_MS - spentMs), waitMs: Math.max(0, waitMs - spentMs) };
  };
}

interface OutputSize {
  readonly tailBytes: number;
  /** Bytes to return if there is room. */
  readonly wantedBytes: number;
}

/**
 * Divides `totalBytesMax` among the outputs of a list. Each first gets its tail, capped at an equal share. Then, in
 * order, each gets its full size if that still fits.
 */
export function allocateOutputBytes(sizes: readonly OutputSize[], totalBytesMax: number): readonly number[] {
  const part = Math.floor(totalBytesMax / Math.max(1, sizes.length));
  const least = sizes.map(({ tailBytes, wantedBytes }) => Math.min(tailBytes, wantedBytes, part));
  let leftBytes = totalBytesMax - least.reduce((sum, bytes) => sum + bytes, 0);
  return sizes.map(({ wantedBytes }, index) => {
    const sure = least[index] ?? 0;
    if (wantedBytes - sure > leftBytes) return sure;
    leftBytes -= wantedBytes - sure;
    return wantedBytes;
  });
}

/** Nodes are not asked for the live status of attempts younger than this, since most finish within this time. */
const STATUS_MIN_AGE_MS = 2_000;
/** Attempts queried per response. */
const QUERIED_MAX = 50;
/** An unreachable node must not delay the response. */
const STATUS_TIMEOUT_MS = 500;

export type LiveStatus = Pick<OutputPart, 'waitsFor' | 'progress'>;

/**
 * Queries nodes for the live status of active attempts, which is not stored: their progress, and any process that
 * keeps the output open after the main process has exited. Keyed by attempt ID. Attempts with nothing to report are
 * omitted.
 */
export async function fetchLiveStatus(
  { backend, clock }: Pick<ApiContext, 'backend' | 'clock'>,
  views: readonly AttemptView[],
): Promise<ReadonlyMap<string, LiveStatus>> {
  const statuses = new Map<string, LiveStatus>();
  const untilMs = clock.now() - STATUS_MIN_AGE_MS;
  const queried = views.filter(({ state, assignedMs }) => isOpen(state) && assignedMs <= untilMs).slice(0, QUERIED_MAX);
  if (queried.length === 0) return statuses;
  const answers = queried.map(async ({ id, node }) => {
    // Read past the end: only the status is needed.
    const wanted = { execution: id, from: Number.MAX_SAFE_INTEGER, bytesMax: 0, waitMs: 0 };
    const { waitsFor, progress } = (await backend.executions.outputPart(node, wanted)) ?? {};
    const status = { ...(waitsFor && { waitsFor }), ...(progress && { progress }) };
    if (Object.keys(status).length > 0) statuses.set(id, status);
  });
  await withinTime(clock, STATUS_TIMEOUT_MS, Promise.allSettled(answers));
  return new Map(statuses);
}
