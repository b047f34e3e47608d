/**
 * Exports a trace of each finished run to an OpenTelemetry collector. The leader reads runs from disk, so nothing
 * accumulates in memory while the collector is down. A new leader starts with the last few seconds of runs: some traces
 * are then sent twice with the same IDs, and an older backlog is never sent.
 */

import type { DiskReader } from '../../api/state/disk-reader.ts';
import { messageOf } from '../../base/errors.ts';
import { decodedOrLiteral } from '../../base/net/percent-decode.ts';
import type { Log, Metrics } from '../../base/telemetry.ts';
import { partsOfRun } from '../../jobs/ids.ts';
import { oneLine } from '../../messages/plain-text.ts';
import { type AskPost, askPost, HttpStatusError } from '../../messages/system-webhook.ts';
import type { FinishedRun } from '../../scheduler/state/model/intent.ts';
import { padded } from '../../scheduler/state/model/key-parts.ts';
import { attemptViewsOf, runView } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { entriesOf } from '../../scheduler/state/model/sorted-index.ts';
import { attributesOf, type Span, spansOf } from './run-spans.ts';

export interface TracesOptions {
  /** The OTLP/HTTP base URL, without `/v1/traces`. */
  readonly endpoint: string;
  /** The standard `OTEL_*` variables configure the rest. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly version: string;
  readonly cluster: string;
  readonly reader: DiskReader;
  readonly isLeader: () => boolean;
  readonly log: Pick<Log, 'warn' | 'info'>;
  readonly metrics: Pick<Metrics, 'count'>;
  readonly post?: AskPost;
  readonly pauseMs?: number;
}

const PAUSE_MS = 1_000;
/** Cap on the exponential backoff, in multiples of the export interval. */
const PAUSES_MAX = 60;
/** Cap on a delay that the collector requests. */
const ASKED_MS_MAX = 60 * 60_000;
const RUNS_PER_POST = 100;
const POST_MS = 10_000;
/** Timeout for the final export at shutdown. */
const LAST_POST_MS = 1_000;
/** How far back a new leader starts; longer than the usual export delay. */
const OVERLAP_MS = 5_000;

export function sendTraces(options: TracesOptions): () => Promise<void> {
  const sender = new TraceSender(options);
  let sending: Promise<void> | null = null;
  const timer = setInterval(() => {
    if (sender.isResting()) return;
    sending ??= sender.send().finally(() => {
      sending = null;
    });
  }, options.pauseMs ?? PAUSE_MS).unref();
  return async () => {
    clearInterval(timer);
    const last = setTimeout(() => sender.giveUp(), LAST_POST_MS);
    await sending;
    await sender.send();
    clearTimeout(last);
  };
}

class TraceSender {
  readonly #options: TracesOptions;
  readonly #end = new AbortController();
  #cursor: ExportCursor | null = null;
  #failures = 0;
  /** Intervals to skip before the next attempt. */
  #backoffTicks = 0;
  #hasLoggedRejection = false;

  constructor(options: TracesOptions) {
    this.#options = options;
    for (const outcome of ['sent', 'refused']) options.metrics.count('carillon_traces_total', { outcome }, 0);
  }

  giveUp(): void {
    this.#end.abort();
  }

  isResting(): boolean {
    this.#backoffTicks -= 1;
    return this.#backoffTicks >= 0;
  }

  /** Never rejects: unsent runs are read again next time. */
  async send(): Promise<void> {
    const { reader, isLeader, log } = this.#options;
    try {
      if (!isLeader() || this.#cursor === null) {
        const loggedMs = reader.get(keys.meta)?.loggedMs ?? 0;
        this.#cursor = { sinceMs: Math.max(0, loggedMs - OVERLAP_MS), read: new Set() };
      }
      while (isLeader() && !this.#end.signal.aborted) {
        const { runs, next, hasMore } = await readEnded(reader, this.#cursor, RUNS_PER_POST);
        const sampled = runs.map(spansOf).filter((spans) => spans.length > 0);
        if (sampled.length > 0) await this.#post(sampled);
        this.#cursor = next;
        if (!hasMore) return;
      }
    } catch (error) {
      if (this.#failures === 0 && !this.#end.signal.aborted) log.warn(`traces wait: ${messageOf(error)}`);
      this.#failures += 1;
      const { pauseMs = null } = error instanceof HttpStatusError ? error : {};
      this.#backoffTicks =
        pauseMs === null
          ? Math.min(PAUSES_MAX, 2 ** this.#failures) - 1
          : Math.ceil(Math.min(pauseMs, ASKED_MS_MAX) / PAUSE_MS);
    }
  }

  /** Rejects only on retryable errors. */
  async #post(runs: readonly Span[][]): Promise<void> {
    const { post = askPost, metrics, log } = this.#options;
    const signal = AbortSignal.any([AbortSignal.timeout(POST_MS), this.#end.signal]);
    const body = JSON.stringify({
      resourceSpans: [
        {
          resource: { attributes: attributesOf(this.#resource()) },
          scopeSpans: [{ scope: { name: 'carillon', version: this.#options.version }, spans: runs.flat() }],
        },
      ],
    });
    try {
      const answer = await post({ method: 'POST', url: this.#url(), headers: this.#headers(), body }, signal);
      metrics.count('carillon_traces_total', { outcome: 'sent' }, runs.length);
      this.#noteRejected(answer);
      if (this.#failures > 0) log.info('traces are accepted again');
      this.#failures = 0;
    } catch (error) {
      if (!isRefused(error)) throw error;
      log.warn(`traces of ${runs.length} runs are refused: ${messageOf(error)}`);
      metrics.count('carillon_traces_total', { outcome: 'refused' }, runs.length);
    }
  }

  /** Handles a partial success: the other spans were accepted, and none may be retried. */
  #noteRejected(answer: string): void {
    const { log, metrics } = this.#options;
    const { rejected, reason } = rejectedIn(answer);
    metrics.count('carillon_trace_spans_rejected_total', {}, rejected);
    if (this.#hasLoggedRejection || (rejected === 0 && reason === '')) return;
    this.#hasLoggedRejection = true;
    log.warn(`the collector has rejected ${rejected} spans of traces: ${reason || 'no reason was given'}`);
  }

  #url(): URL {
    const { endpoint } = this.#options;
    return new URL(endpoint.endsWith(PATH) ? endpoint : `${endpoint}${PATH}`);
  }

  #headers(): [string, string][] {
    const { environment } = this.#options;
    const own = environment['OTEL_EXPORTER_OTLP_TRACES_HEADERS'] ?? environment['OTEL_EXPORTER_OTLP_HEADERS'] ?? '';
    return [['Content-Type', 'application/json'], ...readPairs(own)];
  }

  #resource(): Record<string, string> {
    const { environment, version, cluster } = this.#options;
    const own = Object.fromEntries(readPairs(environment['OTEL_RESOURCE_ATTRIBUTES'] ?? ''));
    const name = environment['OTEL_SERVICE_NAME'] || own['service.name'] || 'carillon';
    return { 'service.version': version, 'carillon.cluster': cluster, ...own, 'service.name': name };
  }
}

const PATH = '/v1/traces';
/** The retryable statuses according to the OTLP/HTTP specification. */
const RETRYABLE_STATUSES = [429, 502, 503, 504];

function isRefused(error: unknown): boolean {
  return error instanceof HttpStatusError && error.status >= 400 && !RETRYABLE_STATUSES.includes(error.status);
}

/** Protobuf JSON encodes 64-bit numbers as strings. A response in any other format is ignored. */
function rejectedIn(answer: string): { readonly rejected: number; readonly reason: string } {
  try {
    const { partialSuccess } = JSON.parse(answer);
    const { rejectedSpans, errorMessage } = partialSuccess ?? {};
    return { rejected: Number(rejectedSpans) || 0, reason: oneLine(String(errorMessage ?? '')) };
  } catch {
    return { rejected: 0, reason: '' };
  }
}

function readPairs(text: string): [string, string][] {
  return text.split(',').flatMap((part) => {
    const [, name = '', value = ''] = /^\s*([^=\s]+)\s*=\s*(.*?)\s*$/.exec(part) ?? [];
    return name === '' ? [] : [[decodedOrLiteral(name), decodedOrLiteral(value)]];
  });
}

export interface ExportCursor {
  readonly sinceMs: number;
  /** Runs already read that finished at exactly `sinceMs`; more with that time may follow. */
  readonly read: ReadonlySet<string>;
}

interface EndedPage {
  readonly runs: readonly Pick<FinishedRun, 'run' | 'executions'>[];
  readonly next: ExportCursor;
  readonly hasMore: boolean;
}

/** Skips runs that have been pruned. */
export async function readEnded(reader: DiskReader, cursor: ExportCursor, runsMax: number): Promise<EndedPage> {
  const rows: string[] = [];
  for (const entry of entriesOf(reader, keys.ended, { after: padded(cursor.sinceMs, 15) }))
    if (rows.push(entry) >= runsMax + cursor.read.size) break;
  const source = reader.asSource();
  const runs: EndedPage['runs'][number][] = [];
  let { sinceMs, read } = { sinceMs: cursor.sinceMs, read: new Set(cursor.read) };
  for (const entry of rows) {
    const [at = '', id = ''] = entry.split('/');
    if (cursor.read.has(id)) continue;
    if (Number(at) !== sinceMs) [sinceMs, read] = [Number(at), new Set()];
    read.add(id);
    const [uid, own] = partsOfRun(id);
    const row = reader.get(keys.run(uid, own));
    if (row !== undefined) runs.push({ run: runView(row), executions: attemptViewsOf(source, row) });
  }
  return { runs, next: { sinceMs, read }, hasMore: rows.length === runsMax + cursor.read.size };
}
