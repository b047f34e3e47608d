/** A queue with a program that works for it, and runs that are submitted to it. */
import { fileURLToPath } from 'node:url';
import { ChildGroup } from '../child-group.ts';
import { type MeasuredProcess, pause } from '../harness.ts';
import { Latencies } from '../latencies.ts';
import { type Kind, nowMs, openQueue, payloadOf, type Queue } from './queue.ts';

const WORKER = fileURLToPath(new URL('./worker.js', import.meta.url));
const NAME = 'worked';
const BACKLOG_NAME = 'backlog';
const SLOTS = 32;
const START_MS_MAX = 30_000;
const DRAIN_MS_MAX = 180_000;
const POLL_MS = 1;
const RUNS_PER_CALL = 1_000;

export interface WorkedQueue {
  /** Of the program that works. */
  readonly process: MeasuredProcess;
  /**
   * Submits one run after another by each caller, never more than `aheadMax` ahead of the worker. Gives the time from each
   * submission to the start of its run. The callers share one client, unless they are separate.
   */
  submitFor(load: {
    readonly seconds: number;
    readonly areSeparate: boolean;
    readonly aheadMax: number;
  }): Promise<Latencies>;
  /** Submits a run each `everyMs`, whatever becomes of those before it. */
  submitEach(load: { readonly seconds: number; readonly everyMs: number }): Promise<Latencies>;
  /** Fills a second queue, once. The returned function starts the worker on it, and resolves when all runs have started. */
  prepareBacklog(runs: number): Promise<() => Promise<void>>;
  close(): Promise<void>;
}

/** Producers and the worker all get every address. */
export async function openWorkedQueue(kind: Kind, urls: readonly string[], callers: number): Promise<WorkedQueue> {
  const queue = await openQueue(kind, urls, NAME);
  const shared = Array.from({ length: callers }, () => queue);
  const separate: Queue[] = [];
  const group = await ChildGroup.open();
  const command = [process.execPath, WORKER, kind, urls.join(), NAME, BACKLOG_NAME, String(SLOTS)];
  const { process: child } = group.start('worker', command, { stdio: ['ignore', 'ignore', 'pipe', 'ipc'] });
  let isReady = false;
  let starts = new Latencies();
  child.on('message', (waitedMs: readonly number[]) => {
    isReady = true;
    for (const each of waitedMs) starts.add(each);
  });
  const until = async (what: string, msMax: number, isSo: () => boolean) => {
    for (const endMs = nowMs() + msMax; !isSo(); await pause(POLL_MS)) {
      if (group.endedEarly !== undefined) throw new Error(`the worker ended: ${group.words()}`);
      if (nowMs() > endMs) throw new Error(`${what} within ${msMax / 1_000} s`);
    }
  };
  const close = async () => {
    await group.close();
    for (const client of [queue, ...separate]) await client.close();
  };
  try {
    while (separate.length < callers) separate.push(await openQueue(kind, urls, NAME));
    await until('the worker did not start', START_MS_MAX, () => isReady);
  } catch (error) {
    await close();
    throw error;
  }
  const submitting = () => {
    starts = new Latencies();
    let submitted = 0;
    return {
      ahead: () => submitted - starts.count,
      async submit(client: Queue) {
        submitted += 1;
        await client.submit(payloadOf(submitted));
      },
      async end(): Promise<Latencies> {
        await until(`${submitted - starts.count} runs have not started`, DRAIN_MS_MAX, () => starts.count >= submitted);
        return starts;
      },
    };
  };
  return {
    process: group.measured('worker'),
    async submitFor({ seconds, areSeparate, aheadMax }) {
      const { ahead, submit, end } = submitting();
      await callFor(seconds, areSeparate ? separate : shared, async (client) => {
        while (ahead() >= aheadMax) await pause(POLL_MS);
        await submit(client);
      });
      return end();
    },
    async submitEach({ seconds, everyMs }) {
      const { submit, end } = submitting();
      const calls: Promise<void>[] = [];
      const beganMs = nowMs();
      for (let at = 0; at < seconds * 1_000; at += everyMs) {
        await pause(Math.max(0, beganMs + at - nowMs()));
        calls.push(submit(queue));
      }
      await Promise.all(calls);
      return end();
    },
    async prepareBacklog(runs) {
      const backlog = await openQueue(kind, urls, BACKLOG_NAME);
      for (let first = 0; first < runs; first += RUNS_PER_CALL) {
        const length = Math.min(RUNS_PER_CALL, runs - first);
        const payloads = Array.from({ length }, (_none, number) => payloadOf(first + number));
        await backlog.submitMany(payloads, 'now');
      }
      await backlog.close();
      return () => {
        starts = new Latencies();
        child.send('drain');
        return until('the backlog was not drained', DRAIN_MS_MAX, () => starts.count >= runs);
      };
    },
    close,
  };
}

/** Nobody works for this queue. */
export async function submitOnly(queue: Queue, seconds: number, callers: number): Promise<Latencies> {
  const answers = new Latencies();
  const clients = Array.from({ length: callers }, () => queue);
  await callFor(seconds, clients, async (client) => {
    const beganMs = nowMs();
    await client.submit(payloadOf(answers.count));
    answers.add(nowMs() - beganMs);
  });
  return answers;
}

async function callFor(
  seconds: number,
  clients: readonly Queue[],
  call: (client: Queue) => Promise<void>,
): Promise<void> {
  const endMs = nowMs() + seconds * 1_000;
  const caller = async (client: Queue) => {
    while (nowMs() < endMs) await call(client);
  };
  await Promise.all(clients.map(caller));
}
