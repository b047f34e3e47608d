/** Assembles a trace for each run from the events that `trace-hook.ts` records in the nodes. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAttemptId } from '../../src/jobs/ids.ts';

/** The load balancer sets this header to the request's arrival time, in Unix milliseconds. */
export const BALANCER_HEADER = 'x-balanced';

/** In the order in which a run passes them. The client records the first and the last. */
export const TRACE_POINTS = [
  'sent',
  /** The load balancer received the request. */
  'balanced',
  /** A server's main thread received the request. */
  'reached',
  /** The leader's scheduler received the request. */
  'forwarded',
  /** The scheduler placed and proposed the run. */
  'planned',
  /** The run is committed, and applied on the leader. */
  'committed',
  /** The executing node received the assignment. */
  'dispatched',
  /** The leader received the result. */
  'reported',
  /** The result is committed, and applied on the server that received the request. */
  'stored',
  'received',
] as const;
export type TracePoint = (typeof TRACE_POINTS)[number];

/** The monotonic clock that all processes of the machine share. */
export function nowUs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1e6 + nanoseconds / 1e3;
}

export interface Thread {
  readonly pid: number;
  readonly tid: number;
  readonly name: 'main' | 'consensus';
  /** The most recently recorded heap size. */
  readonly heapBytes: number;
  /** Off-heap buffers referenced by the thread. */
  readonly externalBytes: number;
  /** Block cache and memtable size of each LevelDB, by directory. Threads may share a database. */
  readonly levelBytes: ReadonlyMap<string, number>;
}

/** The timestamps of one run, from request to response. */
export interface Trace {
  /** `balanced` is missing where there is no balancer. */
  readonly atUs: Readonly<Record<Exclude<TracePoint, 'balanced'>, number>> & { readonly balanced?: number };
  /** Pids of the receiving server, the leader and the executing node. */
  readonly server: number;
  readonly leader: number;
  readonly worker: number;
}

/** The client's send and receive times, by request ID. */
export type CallTimes = ReadonlyMap<string, readonly [sentUs: number, receivedUs: number]>;

/** Reads the trace files of one cluster. */
export class TraceReader {
  readonly #folder: string;
  readonly #files = new Map<string, { readonly readBytes: number; readonly thread: Thread }>();
  /** Keyed by trace point and request or run ID. */
  readonly #events = new Map<string, { readonly pid: number; readonly atUs: number }[]>();
  /** Run IDs by request ID. */
  readonly #runs = new Map<string, string>();

  constructor(folder: string) {
    this.#folder = folder;
  }

  threads(): readonly Thread[] {
    for (const file of readdirSync(this.#folder)) this.#read(file);
    return [...this.#files.values()].map(({ thread }) => thread);
  }

  /** Omits requests whose trace is still incomplete. */
  traces(calls: CallTimes): readonly Trace[] {
    this.threads();
    return [...calls].flatMap(([id, times]) => this.#trace(id, times) ?? []);
  }

  /** Discards the events read so far. */
  forget(): void {
    this.#events.clear();
    this.#runs.clear();
  }

  #trace(id: string, [sent, received]: readonly [number, number]): Trace | undefined {
    const run = this.#runs.get(id) ?? '';
    const find = (point: TracePoint, key = id) => this.#events.get(`${point} ${key}`)?.[0];
    const [reached, forwarded, planned, committed] = [
      find('reached'),
      find('forwarded'),
      find('planned'),
      find('committed'),
    ];
    const [dispatched, reported] = [find('dispatched', run), find('reported', run)];
    // Every server records this event; use the receiving server's.
    const stored = this.#events.get(`stored ${run}`)?.find(({ pid }) => pid === reached?.pid);
    if (!reached || !forwarded || !planned || !committed || !dispatched || !reported || !stored) return undefined;
    // Clamp the load balancer's time, which comes from another clock with millisecond resolution.
    const balancedUs = find('balanced')?.atUs;
    const balanced = balancedUs === undefined ? {} : { balanced: Math.min(Math.max(balancedUs, sent), reached.atUs) };
    const atUs = {
      sent,
      ...balanced,
      reached: reached.atUs,
      forwarded: forwarded.atUs,
      planned: planned.atUs,
      committed: committed.atUs,
      dispatched: dispatched.atUs,
      reported: reported.atUs,
      stored: stored.atUs,
      received,
    };
    return { atUs, server: reached.pid, leader: forwarded.pid, worker: dispatched.pid };
  }

  /** Reads only new, complete lines. */
  #read(file: string): void {
    let { readBytes, thread } = this.#files.get(file) ?? { readBytes: 0, thread: newThread(file) };
    const { pid } = thread;
    const unread = readFileSync(join(this.#folder, file)).subarray(readBytes);
    const completeLines = unread.subarray(0, unread.lastIndexOf('\n') + 1);
    readBytes += completeLines.length;
    for (const line of completeLines.toString('utf8').split('\n').slice(0, -1)) {
      const [recordType = '', text = '', atUs = ''] = line.split(' ');
      if (recordType === 'thread') thread = { ...thread, tid: Number(text) };
      else if (recordType === 'heap') {
        const [heapBytes = 0, externalBytes = 0] = text.split(',').map(Number);
        thread = { ...thread, heapBytes, externalBytes };
      } else if (recordType === 'level') {
        const [directory = '', bytes] = text.split('=');
        thread = { ...thread, levelBytes: new Map([...thread.levelBytes, [directory, Number(bytes)]]) };
      } else this.#add(recordType, text, { pid, atUs: Number(atUs) });
    }
    this.#files.set(file, { readBytes, thread });
  }

  /** `text` is an ID, or `<request ID>=<run ID>`. */
  #add(point: string, text: string, event: { readonly pid: number; readonly atUs: number }): void {
    const [id = '', run] = text.split('=');
    if (run !== undefined) this.#runs.set(id, run);
    const key = `${point} ${parseAttemptId(id)?.run ?? id}`;
    const existingEvents = this.#events.get(key);
    if (existingEvents === undefined) this.#events.set(key, [event]);
    else existingEvents.push(event);
  }
}

/** `file` is named `<pid>-<thread ID>`. */
function newThread(file: string): Thread {
  const name = file.endsWith('-0') ? 'main' : 'consensus';
  return { pid: Number.parseInt(file, 10), tid: 0, name, heapBytes: 0, externalBytes: 0, levelBytes: new Map() };
}
