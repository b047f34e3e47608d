/** The child's side of a run host: a process that the node forks to run jobs, and controls over IPC. */

import { readdirSync } from 'node:fs';
import { setPriority } from 'node:os';
import { closeInheritedFiles } from '../../base/process/system-inherited-files.ts';
import type { FromHost, ToDetachableHost, ToHost } from './host-protocol.ts';

export interface Host<Work> {
  receive(message: ToHost<Work>): void;
  /** Called when the node is gone and outcomes can no longer be reported. Default grace period: a second at most. */
  stopAll(graceMsMax?: number): void;
  readonly runCount: number;
}

export interface DetachHooks<Work> {
  given(work: Work): void;
  onSent(message: FromHost): void;
  stored(executions: readonly string[]): void;
  /** The node has disconnected without sending `end`. */
  left(): void;
  terminated(): void;
  end(): void;
}

/** Longer results are sent immediately, since a batch of them could exhaust the heap. */
const BATCHED_RESULT_LENGTH_MAX = 16 * 1024;

/** Serves the node's messages. If the node disconnects, stops all work and exits, unless `outlive` gives hooks. */
export function openHost<Work>(
  niceness: number,
  open: (send: (message: FromHost) => void) => Host<Work>,
  outlive: (host: Host<Work>) => DetachHooks<Work> | null = () => null,
): void {
  setNiceness(niceness);
  closeInheritedFiles();
  let outgoing: FromHost[] = [];
  const flush = (): void => {
    const list = outgoing;
    outgoing = [];
    // A failed send means that the node is gone, which `disconnect` also reports.
    if (list.length > 0 && process.connected) process.send?.(list, undefined, undefined, () => {});
  };
  const host = open((message) => {
    hooks?.onSent(message);
    outgoing.push(message);
    if (message.type === 'ended' && (message.ending.result?.length ?? 0) > BATCHED_RESULT_LENGTH_MAX) flush();
    else if (outgoing.length === 1) setImmediate(flush);
  });
  const hooks = outlive(host);
  process.on('message', (list) => {
    for (const message of list as readonly (ToHost<Work> | ToDetachableHost)[]) {
      if (message.type === 'end') hooks?.end();
      else if (message.type === 'stored') hooks?.stored(message.executions);
      else {
        if (message.type === 'work') hooks?.given(message.work);
        host.receive(message);
      }
    }
  });
  process.on('disconnect', () => {
    if (hooks !== null) return hooks.left();
    host.stopAll();
    setInterval(() => {
      if (host.runCount === 0) process.exit(0);
    }, 10);
  });
  // The node handles signals sent to its process group (Ctrl-C) or to all processes of its name (a reload).
  for (const signal of ['SIGINT', 'SIGHUP'] as const) process.on(signal, () => {});
  process.on('SIGTERM', () => hooks?.terminated());
}

/** Sets the niceness of this process and its future children. Does nothing without permission. */
export function setNiceness(niceness: number): void {
  // On Linux, niceness is per thread. Elsewhere, 0 means the whole process.
  const threads = process.platform === 'linux' ? readdirSync('/proc/self/task').map(Number) : [0];
  for (const thread of threads) {
    try {
      setPriority(thread, niceness);
    } catch {
      // The thread has exited, or lowering niceness requires root or CAP_SYS_NICE.
    }
  }
}

/** A monotonic clock shared by all processes on this machine. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1_000_000;
}

/** Converts a `performance.now()` time of this process to the machine clock. */
export function toMachineMs(monotonicMs: number): number {
  return Math.max(0, monotonicMs - performance.now() + machineMs());
}
