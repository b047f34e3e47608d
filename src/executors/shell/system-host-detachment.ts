/**
 * Lets shell jobs outlive their node. The host (the process that supervises them) keeps running, remembers how they
 * ended, and reports that when the restarted node connects. The node's side is `system-detached-host.ts`.
 *
 *  node ─IPC─► host ─► children        node dies or detaches        next node ─socket─► host ─► the same children
 */
import { execFile } from 'node:child_process';
import { createServer, type Socket } from 'node:net';
import type { Ending } from '../executor.ts';
import type { ChildWork, FromHost } from '../hosts/host-protocol.ts';
import type { NodeLease } from '../hosts/node-lease.ts';
import { RetainedRuns } from '../hosts/retained-runs.ts';
import { type DetachHooks, type Host, machineMs } from '../hosts/system-host-channel.ts';
import { type DetachedRun, encodeLine, type ToDetachedHost } from './detached-host-protocol.ts';
import { listenInFolder, readMessages } from './system-host-sockets.ts';

export interface HostDetachmentOptions {
  readonly folder: string;
  /** Tells the host when to terminate attempts that are retried elsewhere. */
  readonly lease: NodeLease;
  /** Work is terminated after this long without a node. The leader marks it lost slightly later. */
  readonly aloneMs: number;
}

const SYSTEMCTL_TIMEOUT_MS = 5_000;
/** No node waits for the host to exit, so each job gets its whole grace period. */
const WHOLE_GRACE = Number.POSITIVE_INFINITY;

/** Message types forwarded to the host. Newer builds may send others, which are ignored. */
const TO_HOST: ReadonlySet<string> = new Set(['cancel', 'read', 'kept-until']);

/** Returns bytes, since a socket would queue strings on the host's small heap. */
function encodeEnding(execution: string, ending: Ending): Buffer {
  return Buffer.from(encodeLine({ type: 'ended', execution, ending }));
}

export class HostDetachment implements DetachHooks<ChildWork> {
  readonly #host: Host<ChildWork>;
  readonly #options: HostDetachmentOptions;
  readonly #runs = new RetainedRuns<DetachedRun>();
  readonly #server = createServer((socket) => this.#onConnection(socket));
  #node: Socket | null = null;
  #aloneTimer: NodeJS.Timeout | undefined;
  #isListening = false;
  #isEnding = false;
  /** The machine is shutting down, so the node will not return. */
  #isShutDown = false;

  constructor(host: Host<ChildWork>, options: HostDetachmentOptions) {
    this.#host = host;
    this.#options = options;
    this.#server.on('listening', () => (this.#isListening = true));
    // For example, a file system without socket support. Children then end with their node.
    this.#server.on('error', () => (this.#isListening = false));
    try {
      listenInFolder(this.#server, options.folder);
    } catch {
      this.#isListening = false;
    }
  }

  given({ execution, command: { environment, graceMs } }: ChildWork): void {
    const { CARILLON_RUN: run = '', CARILLON_JOB: job = '', CARILLON_NODE_PID: nodePid = '' } = environment;
    this.#runs.given({ execution, run, job, graceMs, nodePid, startedAtMs: Date.now() });
  }

  /** Observes every message that the host sends, whether or not a node is connected. */
  onSent(message: FromHost): void {
    if (message.type === 'part') this.#node?.write(encodeLine(message));
    if (message.type !== 'ended') return;
    const { execution, ending } = message;
    const fate = this.#runs.ended(execution, ending, this.#hasNode);
    if (fate === 'kept') this.#node?.write(encodeEnding(execution, ending));
    else if (fate === 'forgotten') this.#endIfDone();
  }

  stored(executions: readonly string[]): void {
    this.#runs.stored(executions);
    this.#endIfDone();
  }

  /** The node has disconnected without sending `end`. */
  left(): void {
    if (this.#hasNode || this.#isEnding) return;
    if (this.#isShutDown) return this.end(WHOLE_GRACE);
    if (!this.#isListening || this.#runs.isEmpty) return this.end();
    this.#options.lease.left(machineMs());
    this.#aloneTimer = setTimeout(() => this.end(WHOLE_GRACE), this.#options.aloneMs);
  }

  /** On machine shutdown, systemd sends TERM to all remaining processes and waits for them. */
  terminated(): void {
    if (!this.#hasNode) return this.end(WHOLE_GRACE);
    // Outside a shutdown, leave a TERM sent to all processes to the node, which may be restarting.
    execFile('systemctl', ['is-system-running'], { timeout: SYSTEMCTL_TIMEOUT_MS }, (_error, state) => {
      this.#isShutDown ||= state.trim() === 'stopping';
      if (this.#isShutDown) this.left();
    });
  }

  /** Terminates running work, then exits. */
  end(graceMsMax?: number): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    this.#server.close();
    this.#host.stopAll(graceMsMax);
    const exitIfIdle = (): void => {
      if (this.#host.runCount > 0) return;
      clearInterval(timer);
      // Flush pending messages before exiting.
      if (this.#node === null) process.exit(0);
      this.#node.end(() => process.exit(0));
    };
    const timer = setInterval(exitIfIdle, 10);
  }

  get #hasNode(): boolean {
    return process.connected || this.#node !== null;
  }

  #onConnection(socket: Socket): void {
    this.#node?.destroy();
    this.#node = socket;
    clearTimeout(this.#aloneTimer);
    const { all } = this.#runs;
    socket.write(encodeLine({ type: 'runs', runs: all.map(({ run }) => run) }));
    for (const known of all) {
      if (known.ending === null) continue;
      socket.write(encodeEnding(known.run.execution, known.ending));
    }
    readMessages<ToDetachedHost>(socket, (message) => this.#onMessage(message));
    socket.on('close', () => {
      if (this.#node !== socket) return;
      this.#node = null;
      this.left();
    });
  }

  #onMessage(message: ToDetachedHost): void {
    if (message.type === 'end') this.end();
    else if (message.type === 'stored') this.stored(message.executions);
    else if (TO_HOST.has(message.type)) this.#host.receive(message);
  }

  /** A detached host gets no new work, so it exits once it is empty. */
  #endIfDone(): void {
    if (!process.connected && this.#runs.isEmpty) this.end();
  }
}
