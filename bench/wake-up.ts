import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { Latencies } from './latencies.ts';

export interface WakeUpLatency {
  readonly p50Us: number;
  readonly p99Us: number;
}

/**
 * Measures thread wake-up latency, as half of a ping-pong round trip. A commit wakes about ten threads in sequence, and
 * on a virtual machine each wake-up takes 5 to 50 µs.
 */
export async function measureWakeUp(milliseconds: number): Promise<WakeUpLatency> {
  const flag = new Int32Array(new SharedArrayBuffer(4));
  const worker = new Worker(ECHO_THREAD, { eval: true, workerData: flag });
  await once(worker, 'message');
  const latencies = new Latencies();
  const endMs = performance.now() + milliseconds;
  for (let nowMs = performance.now(); nowMs < endMs;) {
    signal(flag, PING);
    Atomics.wait(flag, 0, PING);
    const previousMs = nowMs;
    nowMs = performance.now();
    latencies.add((nowMs - previousMs) / 2);
  }
  signal(flag, STOP);
  await once(worker, 'exit');
  const { p50Ms, p99Ms } = latencies.measures();
  return { p50Us: 1_000 * p50Ms, p99Us: 1_000 * p99Ms };
}

const PONG = 0;
const PING = 1;
const STOP = 2;

function signal(flag: Int32Array, value: number): void {
  Atomics.store(flag, 0, value);
  Atomics.notify(flag, 0);
}

const ECHO_THREAD = `
  const { parentPort, workerData: flag } = require('node:worker_threads');
  parentPort.postMessage('ready');
  for (;;) {
    Atomics.wait(flag, 0, ${PONG});
    if (Atomics.load(flag, 0) === ${STOP}) break;
    Atomics.store(flag, 0, ${PONG});
    Atomics.notify(flag, 0);
  }
`;
