/**
 * Renews the leases of a process's workers while its main thread is blocked. One thread serves them all. It sends
 * nothing while the main thread keeps counting in shared memory, and it returns each renewal there too, since a
 * message would arrive after the lease timer.
 */
import { Worker as Thread } from 'node:worker_threads';
import { messageOf } from '../../base/errors.ts';
import type { HttpEndpoint } from '../client.ts';
import type { Heartbeat, Identity } from './port.ts';
import type { Endpoints } from './socket-streams.ts';

const PULSE_MS = 500;
/** Longer than two pulses, so that a late timer is not taken for a blocked thread. */
const CHECK_MS = 1_200;
const REQUEST_TIMEOUT_MS = 3_000;
/** Idle workers may have unread attempts. Beyond this many, they take turns, so as not to flood the server. */
const IDLE_RENEWALS_MAX = 100;
/** A renewal is one 64-bit word, so that it is read whole: when it was sent, and below that its validity, in ms. */
const VALID_BITS = 20n;

/** Text instead of a file or a function, so that bundlers neither lose nor rewrite it. */
const SOURCE = `
const { parentPort, workerData: pulse } = require('node:worker_threads');
const workers = new Map();
let trust = {};
parentPort.on('message', (message) => {
  if (message.id === undefined) trust = message;
  else if (message.url === undefined) workers.delete(message.id);
  else workers.set(message.id, { ...message, trust });
});
let lastPulse = Atomics.load(pulse, 0);
let blockedMs = 0;
setInterval(() => {
  const isBlocked = Atomics.load(pulse, 0) === lastPulse;
  lastPulse = Atomics.load(pulse, 0);
  blockedMs = isBlocked ? blockedMs + ${CHECK_MS} : 0;
  if (!isBlocked) return;
  const idle = [];
  for (const worker of workers.values()) {
    if (Atomics.load(worker.renewal, 1) === 1n) renew(worker);
    else if (idle.length < ${IDLE_RENEWALS_MAX}) idle.push(worker);
  }
  for (const worker of idle) {
    workers.delete(worker.id);
    workers.set(worker.id, worker);
    renew(worker);
  }
}, ${CHECK_MS});

function renew(worker) {
  const { url, headers, trust, renewal, stall, handBackMs } = worker;
  const report = stall && { stall, fence: Number(Atomics.load(renewal, 2)), hand_back: blockedMs >= handBackMs };
  const body = JSON.stringify({ ...worker.body, ...report });
  const sentMs = process.hrtime.bigint() / 1000000n;
  const { request } = url.startsWith('https:') ? require('node:https') : require('node:http');
  trust.context ??= trust.ca && require('node:tls').createSecureContext(trust);
  const options = { method: 'POST', headers, secureContext: trust.context, signal: AbortSignal.timeout(${REQUEST_TIMEOUT_MS}) };
  request(url, options, async (response) => {
    const { valid_ms: validMs, stall } = await require('node:stream/consumers').json(response).catch(() => null) ?? {};
    worker.stall = stall;
    if (!Number.isInteger(validMs) || validMs <= 0) return;
    const word = (sentMs << ${VALID_BITS}n) | BigInt(Math.min(validMs, 2 ** ${VALID_BITS} - 1));
    if (word > Atomics.load(renewal, 0)) Atomics.store(renewal, 0, word);
  }).on('error', () => {}).end(Buffer.from(body));
}`;

interface SharedThread {
  readonly thread: Thread;
  readonly pulseTimer: NodeJS.Timeout;
  users: number;
  /** Applies to the workers that are posted next. It is too large to copy for each. */
  ca?: HttpEndpoint['ca'];
}

let shared: SharedThread | undefined;

export class ThreadHeartbeat implements Heartbeat {
  readonly #endpoints: Endpoints;
  readonly #warn: (text: string) => void;
  /** The latest renewal, 1 if the worker has attempts, and the highest fence that it has read. */
  #renewal: BigInt64Array | undefined;
  #thread: SharedThread | 'off' | undefined;
  #handBackMs = Number.POSITIVE_INFINITY;
  #id = '';
  #place = '';
  #endpoint: HttpEndpoint | undefined;

  constructor(endpoints: Endpoints, warn: (text: string) => void) {
    this.#endpoints = endpoints;
    this.#warn = warn;
  }

  handBackAfter(blockedMs: number): void {
    this.#handBackMs = blockedMs;
  }

  update({ worker, jobs }: Identity, place: string, hasAttempts: boolean, fence: number): void {
    this.#thread ??= this.#join();
    if (this.#thread === 'off' || this.#renewal === undefined) return;
    Atomics.store(this.#renewal, 1, hasAttempts ? 1n : 0n);
    Atomics.store(this.#renewal, 2, BigInt(fence));
    const endpoint = this.#endpoints.current();
    if (place === this.#place && endpoint === this.#endpoint) return;
    this.#id = worker;
    this.#place = place;
    this.#endpoint = endpoint;
    if (endpoint.ca !== this.#thread.ca) this.#thread.thread.postMessage({ ca: endpoint.ca });
    this.#thread.ca = endpoint.ca;
    this.#thread.thread.postMessage({
      id: worker,
      url: `${endpoint.url}/v1/work/heartbeat`,
      headers: { ...endpoint.headers, 'Content-Type': 'application/json' },
      body: { worker, jobs, place },
      handBackMs: this.#handBackMs,
      renewal: this.#renewal,
    });
  }

  lastRenewal(): ReturnType<Heartbeat['lastRenewal']> {
    const word = this.#renewal === undefined ? 0n : Atomics.load(this.#renewal, 0);
    if (word === 0n) return null;
    const ageMs = Number(process.hrtime.bigint()) / 1e6 - Number(word >> VALID_BITS);
    return { ageMs, validMs: Number(BigInt.asUintN(Number(VALID_BITS), word)) };
  }

  stop(): void {
    const joined = this.#thread;
    this.#thread = 'off';
    if (joined === undefined || joined === 'off') return;
    joined.thread.postMessage({ id: this.#id });
    joined.users -= 1;
    if (joined.users > 0) return;
    shared = undefined;
    clearInterval(joined.pulseTimer);
    void joined.thread.terminate();
  }

  #join(): SharedThread | 'off' {
    const onError = (error: unknown): void =>
      this.#warn(
        `no heartbeat thread, so a handler that blocks the event loop can lose its lease: ${messageOf(error)}`,
      );
    try {
      this.#renewal = new BigInt64Array(new SharedArrayBuffer(24));
      shared ??= startThread(onError);
      shared.users += 1;
      return shared;
    } catch (error) {
      onError(error);
      return 'off';
    }
  }
}

function startThread(onError: (error: unknown) => void): SharedThread {
  const pulse = new Int32Array(new SharedArrayBuffer(4));
  // Without the program's flags, which may preload modules or treat the source as an ES module.
  const env = { ...process.env, NODE_OPTIONS: '' };
  // It prints nothing. By default, Node would pipe its output, which adds listeners to the application's streams.
  const options = { eval: true, execArgv: [], env, workerData: pulse, stdout: true, stderr: true };
  const thread = new Thread(SOURCE, options).on('error', onError);
  thread.unref();
  return { thread, pulseTimer: setInterval(() => Atomics.add(pulse, 0, 1), PULSE_MS).unref(), users: 0 };
}
