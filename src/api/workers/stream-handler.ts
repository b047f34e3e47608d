/** The `work-stream` operation: reads and writes the lines of a worker's stream. `StreamSession` acts on them. */
import { CodedError } from '../../base/errors.ts';
import type { WorkerAnswer, WorkerCall } from '../../executors/workers/worker-call.ts';
import { LEADER_HEADER } from '../http-constants.ts';
import { LARGE_BODY_BYTES_MAX, writeJson } from '../json.ts';
import { problemOf } from '../problem.ts';
import type { ApiContext, ApiRequest, ApiResponse, LineChannel } from '../request.ts';
import { awaitWork, deregisterIfRejected, workersOf, writeWorkerResponse } from './handlers.ts';
import { readFirstLine, readLaterLine } from './read-call.ts';
import { ServedJobs } from './served-jobs.ts';
import { type StreamLine, StreamSession } from './stream-session.ts';

const NEWLINE = 0x0a;
const FIRST_LINE_MS = 8_000;

/** Resolves once the first response line has been written. */
export async function handleWorkerStream(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend, clock, log } = context;
  const { channel, rights } = request;
  const openedMs = clock.monotonic();
  if (channel === undefined) throw new CodedError('internal', 'this transport cannot carry a worker stream');
  const workers = workersOf(context);
  const isLeader = backend.isLeading();
  const headers = { [LEADER_HEADER]: String(isLeader) };
  if (channel.isSocket) channel.start(headers);
  const reader = new LineReader(channel);
  const timer = channel.isSocket ? clock.after(FIRST_LINE_MS, () => channel.end()) : undefined;
  const first = readFirstLine(await reader.first.finally(() => timer?.cancel()));
  const jobs = await ServedJobs.of(backend, first);
  const isScoped = rights?.token?.value.limits !== undefined;
  return new Promise((resolve, reject) => {
    let hasStarted = false;
    const write = (seq: number, answer: WorkerAnswer): boolean => {
      if (!hasStarted) {
        hasStarted = true;
        channel.start(headers);
        resolve({ status: 200, headers, body: null });
      }
      return channel.write(`${writeJson({ seq, ...writeWorkerResponse(answer) })}\n`);
    };
    const onEnd = (error: unknown): void => {
      void deregisterIfRejected(workers, { ...first, jobs: jobs.names, place: null, runs: [] }, error);
      if (!hasStarted) return reject(error);
      if (error !== null) channel.write(`${writeJson({ problem: problemOf(error, log, 'a stream failed').body })}\n`);
      channel.end();
    };
    const session = new StreamSession({
      ...{ clock, first, isLeader, openedMs, write, onEnd },
      id: context.makeRequestId(),
      call: (call: WorkerCall) => awaitWork(context, call, jobs, isScoped),
      abandon: (call) => workers.abandon(call),
      checkJobs: (hasAttempts) => jobs.refresh(hasAttempts),
    });
    session.receive([first]);
    reader.passTo(session);
  });
}

/** Splits the request into lines. It pauses after the first line, until that line has been checked. */
class LineReader {
  readonly first: Promise<Uint8Array>;
  readonly #channel: LineChannel;
  #session: StreamSession | null = null;
  /** Lines and events that arrive after the first line but before `passTo`. */
  readonly #backlog: ((session: StreamSession) => void)[] = [];
  /** Null once the first line has arrived. */
  #onFirst: ((line: Uint8Array) => void) | null = null;
  #onNoFirst: (error: unknown) => void = () => {};
  #parts: Uint8Array[] = [];
  #partBytes = 0;
  #hasFailed = false;

  constructor(channel: LineChannel) {
    this.#channel = channel;
    this.first = new Promise((resolve, reject) => {
      this.#onFirst = resolve;
      this.#onNoFirst = reject;
    });
    channel.listen({
      onData: (chunk) => {
        this.#read(chunk);
        if (channel.isSocket) this.#read(Uint8Array.of(NEWLINE));
      },
      onEnd: () => {
        this.#read(Uint8Array.of(NEWLINE));
        this.#onNoFirst(new CodedError('invalid', 'the body is empty: write a JSON object on each line'));
        this.#pass((session) => session.close());
      },
      onShutdown: () => {
        this.#onNoFirst(new CodedError('stopped', 'this server is shutting down: try another one'));
        this.#pass((session) => session.close());
      },
      onDrain: () => this.#session?.drained(),
      onClose: () => this.#fail(new CodedError('conflict', 'the worker has closed its connection')),
    });
  }

  passTo(session: StreamSession): void {
    this.#session = session;
    for (const deliver of this.#backlog.splice(0)) deliver(session);
    this.#channel.resume();
  }

  #pass(deliver: (session: StreamSession) => void): void {
    if (this.#session === null) this.#backlog.push(deliver);
    else deliver(this.#session);
  }

  #fail(error: unknown): void {
    this.#hasFailed = true;
    this.#onNoFirst(error);
    this.#pass((session) => session.fail(error));
  }

  #read(chunk: Uint8Array): void {
    if (this.#hasFailed) return;
    const lines: StreamLine[] = [];
    try {
      let from = 0;
      for (let to = chunk.indexOf(NEWLINE); to !== -1; to = chunk.indexOf(NEWLINE, from)) {
        const line = this.#takeLine(chunk.subarray(from, to));
        from = to + 1;
        if (line.byteLength === 0) continue;
        if (this.#onFirst === null) lines.push(readLaterLine(line));
        else {
          this.#channel.pause();
          this.#onFirst(line);
          this.#onFirst = null;
        }
      }
      if (from < chunk.byteLength) this.#keep(chunk.subarray(from));
    } catch (error) {
      return this.#fail(error);
    }
    if (lines.length > 0) this.#pass((session) => session.receive(lines));
  }

  #takeLine(last: Uint8Array): Uint8Array {
    if (this.#partBytes === 0) return last;
    const line = Buffer.concat([...this.#parts, last]);
    this.#parts = [];
    this.#partBytes = 0;
    return line;
  }

  #keep(part: Uint8Array): void {
    this.#parts.push(part);
    this.#partBytes += part.byteLength;
    if (this.#partBytes > LARGE_BODY_BYTES_MAX)
      throw new CodedError('too-large', `a line exceeds ${LARGE_BODY_BYTES_MAX} bytes`);
  }
}
