import type { ClientRequest, IncomingMessage } from 'node:http';
import type { Clock, Timer } from '../../base/clock.ts';
import { messageOf } from '../../base/errors.ts';
import { viaProxyText } from '../../base/net/system-outbound-request.ts';
import { KEEP_ALIVE_PROBE_MS } from '../../base/net/system-outgoing.ts';
import { SystemClock } from '../../base/system-clock.ts';
import { Mask } from '../../base/text/mask.ts';
import { formatOptionErrors } from '../../jobs/options/format-errors.ts';
import { type HttpOptions, readHttpOptions } from '../../jobs/options/http-options.ts';
import { includesStatus } from '../../jobs/options/status-codes.ts';
import { outgoingTrace, withOutgoingTrace } from '../../jobs/runs/trace-context.ts';
import { endingOf, failedEnding } from '../endings.ts';
import type { AttemptSpec, Ending, Executor, OutputPart, OutputRange } from '../executor.ts';
import { type KeptResult, keepRawResult, NO_RESULT, omittedResult } from '../result-limits.ts';
import { TailReaders } from '../system-tail-readers.ts';
import { Tail } from '../tail.ts';
import { type Hop, isSafeMethod, nextHop, type RedirectRules, redirectNote } from './http-redirect.ts';
import { HttpAgents, type HttpAgentsOptions, type TlsFiles } from './system-http-agents.ts';
import { BODY_START_BYTES, BodyStart, matchesBody, readBody } from './system-http-body.ts';
import { retryOfResponse } from './system-retry-headers.ts';

/** Maximum response size. The rest is neither kept nor waited for. */
const BODY_BYTES_MAX = 16 * 1024 * 1024;
/** A redirect body up to this size is drained so that its connection can be reused. */
const REDIRECT_BYTES_MAX = 2 * 1024;
/** A stale connection fails within a round trip. After this time, the server has probably worked on the request. */
const STALE_MS_MAX = 5_000;
/** For an attempt's reason. The output has the whole error. */
const CAUSE_LENGTH_MAX = 180;
/** Shared, because every request closes, and capturing a stack is slow. */
const CLOSED = new Error('the connection was closed');

/** Makes one HTTP request per attempt, following redirects and reusing connections. Runs in the node's own process. */
export class HttpExecutor implements Executor {
  readonly #running = new Map<string, Exchange>();
  readonly #readers = new TailReaders((execution) => this.#running.get(execution)?.tail);
  readonly #agents: HttpAgents;
  readonly #clock: Clock;

  constructor(options: HttpAgentsOptions = {}, clock: Clock = new SystemClock({ unref: true })) {
    this.#clock = clock;
    this.#agents = new HttpAgents(options);
  }

  start(spec: AttemptSpec, ended: (ending: Ending) => void): void {
    const read = readHttpOptions(spec.config);
    if (read.type === 'faults') {
      return queueMicrotask(() =>
        ended(failedEnding('bad configuration', formatOptionErrors('http', read.faults, spec.masked))),
      );
    }
    const secrets = spec.masked ?? [];
    const exchange = new Exchange(
      { ...read.options, headers: withOutgoingTrace(read.options.headers, outgoingTrace(spec)), secrets },
      this.#agents,
      { outputBytesMax: spec.outputBytesMax, mask: new Mask(secrets), clock: this.#clock },
      (ending) => {
        this.#running.delete(spec.execution);
        ended(ending);
      },
    );
    this.#running.set(spec.execution, exchange);
  }

  cancel(execution: string): void {
    this.#running.get(execution)?.cancel();
  }

  read(wanted: OutputRange, answer: (part: OutputPart | null) => void): void {
    this.#readers.read(wanted, answer);
  }

  async close(): Promise<void> {
    for (const exchange of [...this.#running.values()]) exchange.cancel();
    this.#agents.close();
  }
}

/** One request with its redirects and final response. Calls `ended` exactly once, never from the constructor. */
class Exchange {
  readonly #options: HttpOptions & RedirectRules;
  readonly #agents: HttpAgents;
  readonly tail: Tail;
  readonly #mask: Mask;
  readonly #clock: Clock;
  readonly #ended: (ending: Ending) => void;
  /** Shared by all requests, because the timeout applies to the whole attempt. */
  readonly #deadline: Timer;
  /** The deadline also ends requests that outlast the attempt, such as a redirect whose body stalls. */
  readonly #unclosed = new Set<ClientRequest>();
  readonly #bodyStart = new BodyStart(BODY_START_BYTES);
  #bodyBytes = 0;
  #hop: Hop;
  #hops = 0;
  #sentAtMs = 0;
  /** The current request. Events from earlier ones are ignored. */
  #request: ClientRequest | null = null;
  #response: IncomingMessage | null = null;
  #isCancelled = false;
  #isTimedOut = false;
  #isOver = false;

  constructor(
    options: HttpOptions & RedirectRules,
    agents: HttpAgents,
    { outputBytesMax, mask, clock }: { readonly outputBytesMax: number; readonly mask: Mask; readonly clock: Clock },
    ended: (ending: Ending) => void,
  ) {
    this.#options = options;
    this.#agents = agents;
    this.#mask = mask;
    this.#clock = clock;
    this.tail = new Tail(outputBytesMax, mask);
    this.#ended = ended;
    this.#deadline = clock.after(options.timeoutMs, () => {
      this.#isTimedOut = true;
      for (const request of this.#unclosed) request.destroy();
    });
    this.#hop = options;
    this.#send(options);
  }

  cancel(): void {
    this.#isCancelled = true;
    this.#request?.destroy();
  }

  /** `isNew` forces a new connection. */
  #send(hop: Hop, isNew = false): void {
    this.#hop = hop;
    this.#hops += 1;
    const { method, url, headers } = hop;
    if (this.#options.isDebug) {
      this.#write(`> ${method} ${withoutPassword(url)}\n${headers.map(([name]) => `> ${name}: …\n`).join('')}`);
    }
    const loading = this.#agents.load(hop, this.#options.tls);
    if (loading === undefined) return this.#open(hop, isNew);
    this.#request = null;
    loading.then(
      (files) => this.#open(hop, isNew, files),
      (error: unknown) => this.#refuse(error),
    );
  }

  #refuse(error: unknown): void {
    this.#request = null;
    this.#write(`http: ${messageOf(error)}\n`);
    // `ended` must not be called from within `start`.
    queueMicrotask(() => this.#end('failed', 'bad configuration'));
  }

  #open(hop: Hop, isNew: boolean, files?: TlsFiles): void {
    let request: ClientRequest;
    try {
      request = this.#agents.open(hop, this.#options.tls, isNew, files);
    } catch (error) {
      return this.#refuse(error);
    }
    this.#request = request;
    this.#sentAtMs = this.#clock.monotonic();
    this.#unclosed.add(request);
    this.#response = null;
    request.setSocketKeepAlive(true, KEEP_ALIVE_PROBE_MS);
    request.on('response', (response) => this.#onResponse(request, response));
    request.on('error', (error) => this.#onBroken(request, error));
    request.on('close', () => {
      this.#unclosed.delete(request);
      this.#onBroken(request, CLOSED);
      this.#releaseDeadline();
    });
    request.end(hop.body);
    if (this.#isCancelled || this.#isTimedOut) request.destroy();
  }

  #releaseDeadline(): void {
    if (this.#isOver && this.#unclosed.size === 0) this.#deadline.cancel();
  }

  #onResponse(request: ClientRequest, response: IncomingMessage): void {
    this.#response = response;
    response.on('error', (error) => this.#onBroken(request, error));
    const { statusCode: status = 0, statusMessage = '', headers } = response;
    if (this.#options.isDebug) {
      const rows = Object.entries(headers).map(([name, value]) => `< ${name}: ${String(value)}\n`);
      this.#write(`< ${status} ${statusMessage}\n${rows.join('')}`);
    }
    // Some servers announce with a 408 that they are closing an idle connection.
    if (status === 408 && headers.connection?.toLowerCase() === 'close' && this.#mayBeStale(request)) {
      response.destroy();
      return this.#resend();
    }
    const next = nextHop(this.#hop, this.#options, this.#hops, status, headers.location);
    if (next.type === 'answer') return this.#read(response, status);
    if (next.type !== 'ask') {
      if (next.type === 'fault') this.#failRequest(next.text, next.cause);
      else this.#end('failed', next.reason);
      response.destroy();
      return;
    }
    if (Number(headers['content-length']) <= REDIRECT_BYTES_MAX) response.resume();
    else response.destroy();
    this.#send(next.ask);
  }

  #read(response: IncomingMessage, status: number): void {
    const onBytes = (bytes: Buffer): void => {
      // Data that was already decompressed may still arrive.
      if (this.#isOver) return;
      this.tail.write(bytes);
      this.#bodyBytes += bytes.length;
      if (this.#options.bodyPattern !== null || this.#options.isResult) this.#bodyStart.write(bytes);
      if (this.#bodyBytes > BODY_BYTES_MAX) {
        this.#write(`\nhttp: the response is longer than ${BODY_BYTES_MAX} bytes; the rest was not read\n`);
        this.#evaluate(status);
        response.destroy();
      }
    };
    readBody(response, {
      onBytes,
      onEnd: () => this.#evaluate(status),
      onUnreadable: (error) => this.#onDecompressionError(status, error),
    });
  }

  #evaluate(status: number): void {
    const { codesExpected, bodyPattern } = this.#options;
    if (!includesStatus(codesExpected, status))
      return this.#failResponse(status, `status ${status}, expected ${codesExpected.join(' or ')}`);
    if (bodyPattern !== null) {
      const match = matchesBody(bodyPattern, this.#bodyStart.text());
      if (match === 'too-slow') return this.#end('failed', 'expectBody takes too long');
      const limit =
        this.#bodyBytes > BODY_START_BYTES ? `, which checks only the first ${BODY_START_BYTES / 1024} KiB` : '';
      if (!match) return this.#failResponse(status, `body does not match expectBody${limit}`);
    }
    const { note, reason, result } = this.#result();
    if (note !== '') this.#write(`\n${note}`);
    // The result's reason comes first, where `isResultOmitted` looks for it.
    this.#end('succeeded', this.#reason(reason), { result });
  }

  #failResponse(status: number, reason: string): void {
    const { retryInMs, note } = retryOfResponse(status, this.#response?.headers ?? {});
    if (note !== '') this.#write(`\n${note}\n`);
    this.#end('failed', this.#reason(reason), retryInMs === undefined ? {} : { retryInMs });
  }

  /** Adds the redirects that led to the final response. */
  #reason(note: string): string {
    const redirects = this.#hops > 1 ? redirectNote(this.#options, this.#hop, this.#hops - 1) : '';
    return [note, redirects].filter((part) => part !== '').join('; ');
  }

  #result(): KeptResult {
    if (!this.#options.isResult || this.#bodyBytes === 0) return NO_RESULT;
    if (this.#bodyBytes <= BODY_START_BYTES) return keepRawResult(this.#bodyStart.text());
    return omittedResult(
      'result too large',
      `the answer has ${this.#bodyBytes} bytes, at most ${BODY_START_BYTES} are kept`,
    );
  }

  #onBroken(request: ClientRequest, error: Error): void {
    if (this.#isOver || request !== this.#request) return;
    if (this.#isCancelled) return this.#end('cancelled', '');
    if (this.#isTimedOut) {
      this.#writeError(
        `no complete response within ${this.#options.timeoutMs / 1_000} s${viaProxyText(this.#hop.url)}`,
      );
      return this.#end('timed-out', `time limit of ${this.#options.timeoutMs} ms`, { reasonCode: 'time-limit' });
    }
    // The response is complete; the error concerns only the connection or trailing bytes.
    if (this.#response?.complete) return;
    if (this.#response === null && this.#mayBeStale(request)) return this.#resend();
    this.#failRequest(messageOf(error));
  }

  /** Whether the server may have closed an idle keep-alive connection before it read the request. */
  #mayBeStale({ reusedSocket }: ClientRequest): boolean {
    return reusedSocket && isSafeMethod(this.#hop) && this.#clock.monotonic() - this.#sentAtMs <= STALE_MS_MAX;
  }

  #resend(): void {
    this.#hops -= 1;
    this.#send(this.#hop, true);
  }

  /** The response cannot be decompressed. The request did complete, so its status decides the outcome. */
  #onDecompressionError(status: number, error: Error): void {
    if (this.#isOver) return;
    this.#write(`\nhttp: the rest of the response is omitted because it cannot be decompressed: ${messageOf(error)}\n`);
    this.#evaluate(status);
  }

  #failRequest(text: string, cause = text): void {
    this.#writeError(text);
    // Masked first, because a truncated secret would not be recognised.
    const [line = ''] = this.#mask.text(cause).split('\n');
    this.#end('failed', `request failed: ${line.slice(0, CAUSE_LENGTH_MAX)}`);
  }

  #end(
    outcome: Ending['outcome'],
    reason: string,
    extra: Pick<Partial<Ending>, 'result' | 'retryInMs' | 'reasonCode'> = {},
  ): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#releaseDeadline();
    this.#ended(endingOf(this.tail.end(), { outcome, reason, ...extra }, this.#mask));
  }

  /** Includes only the origin, because the path and credentials may be secret. */
  #writeError(text: string): void {
    this.#write(`http: ${this.#hop.method} ${this.#hop.url.origin}: ${text}\n`);
  }

  #write(text: string): void {
    this.tail.write(Buffer.from(text, 'utf8'));
  }
}

function withoutPassword(url: URL): string {
  const shown = new URL(url);
  if (shown.password !== '') shown.password = '…';
  return shown.href;
}
