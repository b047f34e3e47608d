/** Reconnects a restarted node to the processes that kept its shell jobs running; see `system-host-detachment.ts`. */
import type { Socket } from 'node:net';
import { warnIfSlow } from '../../base/log/slow-start.ts';
import { SystemClock } from '../../base/system-clock.ts';
import type { Log } from '../../base/telemetry.ts';
import { failedEnding } from '../endings.ts';
import type { Ending, OutputPart, OutputRange, ResumedRun } from '../executor.ts';
import { toMachineMs } from '../hosts/system-host-channel.ts';
import { killOrphans } from '../hosts/system-processes.ts';
import { type DetachedRun, encodeLine, type FromDetachedHost, type ToDetachedHost } from './detached-host-protocol.ts';
import { connectTo, readMessages, socketsIn } from './system-host-sockets.ts';

/** A host responds immediately unless the machine is overloaded. */
const RESPONSE_TIMEOUT_MS = 60_000;
const CLOSE_MS = 10_000;
const PENDING_READS_MAX = 10_000;

export async function findDetachedHosts(folder: string, log: Log): Promise<readonly DetachedHost[]> {
  const clock = new SystemClock({ unref: true });
  const found = await Promise.all(
    socketsIn(folder).map(async (name) => {
      const socket = await connectTo(folder, name);
      if (socket === null) return null;
      const host = new DetachedHost(socket);
      if (await warnIfSlow({ clock, log }, 'the jobs left running before the restart', host.hasAnswered)) return host;
      log.warn('a run host from before the restart is not responding: its runs are lost', { socket: name });
      return null;
    }),
  );
  return found.filter((host) => host !== null);
}

export class DetachedHost {
  readonly #socket: Socket;
  readonly #open = new Map<string, { readonly run: DetachedRun; readonly ended: (ending: Ending) => void }>();
  readonly #closed: Promise<void>;
  /** Resolves to false if the host does not list its runs. */
  readonly hasAnswered: Promise<boolean>;
  readonly #pendingReads = new Map<number, (part: OutputPart | null) => void>();
  /** Starts from the clock, so that late responses to requests from before the restart match no new ID. */
  #lastReadId = Date.now();
  #runs: readonly ResumedRun[] = [];
  #isReleased = false;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.#closed = new Promise((resolve) => socket.once('close', () => resolve(this.#onGone())));
    this.hasAnswered = new Promise((resolve) => {
      const timer = setTimeout(() => socket.destroy(), RESPONSE_TIMEOUT_MS);
      readMessages<FromDetachedHost>(socket, (message) => {
        this.#onMessage(message);
        if (message.type !== 'runs') return;
        clearTimeout(timer);
        resolve(true);
      });
      socket.on('close', () => {
        clearTimeout(timer);
        resolve(false);
      });
    });
  }

  get runs(): readonly ResumedRun[] {
    return this.#runs;
  }

  has(execution: string): boolean {
    return this.#open.has(execution);
  }

  cancel(execution: string, graceMs: number): void {
    this.#send({ type: 'cancel', execution, graceMs });
  }

  read(wanted: OutputRange, answer: (part: OutputPart | null) => void): void {
    if (this.#pendingReads.size >= PENDING_READS_MAX) return answer(null);
    const question = ++this.#lastReadId;
    this.#pendingReads.set(question, answer);
    this.#send({ type: 'read', question, wanted });
  }

  keptUntil(untilMs: number): void {
    if (!this.#isReleased && !this.#socket.destroyed) this.#send({ type: 'kept-until', untilMs: toMachineMs(untilMs) });
  }

  stored(executions: readonly string[]): void {
    if (!this.#isReleased && !this.#socket.destroyed) this.#send({ type: 'stored', executions });
  }

  /** Detaches the remaining runs again and returns their attempts. */
  leave(): readonly string[] {
    const left = [...this.#open.keys()];
    this.#isReleased = true;
    this.#open.clear();
    this.#socket.end();
    return left;
  }

  async close(): Promise<void> {
    if (this.#isReleased || this.#socket.destroyed) return;
    this.#send({ type: 'end' });
    const timer = setTimeout(() => this.#socket.destroy(), CLOSE_MS);
    await this.#closed;
    clearTimeout(timer);
  }

  #send(message: ToDetachedHost): void {
    this.#socket.write(encodeLine(message));
  }

  #onMessage(message: FromDetachedHost): void {
    if (message.type === 'runs') {
      this.#runs = message.runs.map((run) => {
        const ending = new Promise<Ending>((ended) => this.#open.set(run.execution, { run, ended }));
        return { ...run, ending };
      });
    } else if (message.type === 'ended') {
      this.#open.get(message.execution)?.ended(message.ending);
      this.#open.delete(message.execution);
    } else if (message.type === 'part') {
      this.#pendingReads.get(message.question)?.(message.part);
      this.#pendingReads.delete(message.question);
    }
  }

  /** The host has exited, so nothing supervises its children any more. */
  async #onGone(): Promise<void> {
    for (const answer of this.#pendingReads.values()) answer(null);
    this.#pendingReads.clear();
    const open = [...this.#open.values()];
    this.#open.clear();
    await killOrphans(open.map(({ run }) => run));
    for (const { ended } of open) ended(failedEnding('run host died', '', 'host-failed'));
  }
}
