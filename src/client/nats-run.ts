/**
 * Runs a job over NATS and waits for it. A NATS client is not told when the server handling its request dies, so every
 * request is kept short. The run request is retried with the same request id until the run's id is known, and then any
 * server is polled until the run finishes.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { isFinished, type RunState } from '../jobs/run.ts';
import type { ClientCall, ClientReply } from './client.ts';

/** Sends one request. Rejects with a `TimeoutError` if no response arrives within `timeoutMs`. */
export type SendOnce = (call: ClientCall, timeoutMs: number, requestId: string) => Promise<ClientReply>;

/** Most runs finish within the first request and need no polling. */
const FIRST_WAIT_MS = 5_000;
const POLL_MS = 500;
const RESPONSE_MS = 3_000;
/** Tell the user after this long without a status. An election takes less time. */
const SILENCE_MS = 10_000;
/** Servers remember request ids for ten minutes; after that, the same id would start another run. */
const REQUEST_ID_REUSE_MS = 5 * 60_000;
const CONSISTENT_READ = { consistent: 'true' };

/**
 * After `waitMs`, returns the response that identifies the unfinished run. `note` is called once for each period in
 * which no server can report the run's status.
 */
export async function runAndWait(
  ask: SendOnce,
  call: ClientCall,
  waitMs: number,
  {
    note,
    silenceMs = SILENCE_MS,
  }: { readonly note?: ((text: string) => void) | undefined; readonly silenceMs?: number } = {},
): Promise<ClientReply> {
  const startedMs = performance.now();
  const elapsedMs = (): number => performance.now() - startedMs;
  const requestId = call.requestId ?? randomUUID();
  const started = await startRun(ask, { ...call, requestId }, waitMs, elapsedMs);
  const run = runIn(started);
  const isLater = run?.state === 'delayed' && call.query?.['wait'] !== 'true';
  if (run === undefined || run.executions !== undefined || isLater) return started;
  let lastStatusMs = elapsedMs();
  let hasNotified = false;
  // An ephemeral job's run is deleted with the job, so its result is awaited by repeating the run request.
  while (isEphemeral(started) && elapsedMs() < Math.min(waitMs, REQUEST_ID_REUSE_MS)) {
    call.signal?.throwIfAborted();
    const again = await ask(withShortWait(call, waitMs - elapsedMs()), FIRST_WAIT_MS + RESPONSE_MS, requestId).catch(
      () => undefined,
    );
    if (again !== undefined && (again.status >= 400 || runIn(again)?.executions !== undefined)) return again;
    if (again === undefined) await pause(POLL_MS);
  }
  while (elapsedMs() < waitMs) {
    call.signal?.throwIfAborted();
    const askedMs = elapsedMs();
    // The run may be deleted as it finishes, so only a request that is open at that moment is sure to see the result.
    const openMs = Math.ceil(Math.min(waitMs - askedMs, FIRST_WAIT_MS));
    const name = call.name === undefined ? {} : { name: call.name };
    const poll = {
      ...name,
      operation: 'run-get',
      id: run.id,
      query: { ...CONSISTENT_READ, wait: `${openMs}ms` },
    } as const;
    // On failure, the next poll may reach another server.
    const seen = await ask(poll, openMs + RESPONSE_MS, randomUUID()).catch(() => undefined);
    if (seen?.status === 404) return seen;
    if (seen?.status === 200) {
      lastStatusMs = elapsedMs();
      hasNotified = false;
    } else if (!hasNotified && elapsedMs() - lastStatusMs >= silenceMs) {
      hasNotified = true;
      note?.(`run ${run.id}: ${reasonOf(seen)}; still waiting, but the run may already have finished`);
    }
    if (seen?.status !== 200 || !isFinished(JSON.parse(seen.text).state as RunState)) {
      if (elapsedMs() - askedMs < POLL_MS) await pause(POLL_MS);
      continue;
    }
    // Fetch the job's state after the run. An ephemeral job is gone by now, so fall back to the first response.
    const get = { ...name, operation: 'get', query: CONSISTENT_READ } as const;
    const job = await ask(get, RESPONSE_MS, randomUUID()).catch(() => undefined);
    const repeated = (JSON.parse(started.text) as { readonly repeated?: true }).repeated ? '"repeated":true,' : '';
    return withRun(started, job?.status === 200 ? `${job.text.slice(0, -1)},${repeated}` : jobIn(started), seen);
  }
  return started;
}

function reasonOf(seen: ClientReply | undefined): string {
  if (seen === undefined) return 'no server is responding';
  return `its status is unavailable: ${seen.header('Nats-Service-Error') ?? `status ${seen.status}`}`;
}

function withShortWait(call: ClientCall, waitMs: number): ClientCall {
  const seconds = Math.max(1, Math.ceil(Math.min(waitMs, FIRST_WAIT_MS) / 1_000));
  return { ...call, query: { ...call.query, timeout: `${seconds}s` } };
}

function isEphemeral({ status, text }: ClientReply): boolean {
  return status < 400 && (JSON.parse(text) as { readonly ephemeral?: unknown }).ephemeral === true;
}

async function startRun(
  ask: SendOnce,
  call: ClientCall & { readonly requestId: string },
  waitMs: number,
  elapsedMs: () => number,
): Promise<ClientReply> {
  let timeoutError: Error | undefined;
  for (;;) {
    call.signal?.throwIfAborted();
    try {
      return await ask(withShortWait(call, waitMs), Math.min(waitMs, FIRST_WAIT_MS) + RESPONSE_MS, call.requestId);
    } catch (cause) {
      const isTimeout = cause instanceof Error && cause.name === 'TimeoutError';
      if (isTimeout) timeoutError = cause;
      // A request that timed out may have started the run, so report the timeout even if there are no responders now.
      if (!isTimeout || elapsedMs() >= Math.min(waitMs, REQUEST_ID_REUSE_MS)) throw timeoutError ?? cause;
    }
  }
}

interface RunStatus {
  readonly id: string;
  readonly state?: RunState;
  readonly executions?: unknown;
}

function runIn({ status, text }: ClientReply): RunStatus | undefined {
  return status >= 400 ? undefined : (JSON.parse(text) as { readonly run?: RunStatus }).run;
}

/** Returns the response text up to `run`, which is its last member. */
function jobIn({ text }: ClientReply): string {
  return text.slice(0, text.lastIndexOf('"run":'));
}

/** Builds the response that the server would have sent, as text because parsing rounds numbers above 2^53. */
function withRun(started: ClientReply, job: string, seen: ClientReply): ClientReply {
  return { ...started, text: `${job}"run":${seen.text}}` };
}
