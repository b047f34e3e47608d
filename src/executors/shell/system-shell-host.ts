import { SuspendDetector } from '../../base/suspend-detector.ts';
import { NODE_STALLED_STOP } from '../endings.ts';
import { type ChildWork, type FromHost, type Launcher, ORPHAN_GRACE_MS, type ToHost } from '../hosts/host-protocol.ts';
import type { NodeLease } from '../hosts/node-lease.ts';
import { machineMs } from '../hosts/system-host-channel.ts';
import type { OutputBudget } from '../hosts/system-output-budget.ts';
import { listProcesses, type ProcessInfo } from '../hosts/system-processes.ts';
import { TailReaders } from '../system-tail-readers.ts';
import { ChildRun } from './system-child-run.ts';
import { kernelKills } from './system-exit-causes.ts';
import { OutputThrottle } from './system-run-output.ts';
import { Services } from './system-services.ts';

export interface ShellHostOptions {
  readonly launcher: Launcher;
  readonly budget: OutputBudget;
  readonly lease: NodeLease;
  readonly send: (message: FromHost) => void;
  /** Returns the OOM kill count. Default: read from the kernel. */
  readonly kernelKills?: () => number;
}

/** Interval between process scans. It grows when scans are slow. */
const CHECK_MS = 100;
const CHECK_SHARE = 10;
/** With more runs than this, stopped runs wait for the periodic scan instead of each listing all processes. */
const FEW_RUNS = 8;
const MACHINE = { now: () => Date.now(), monotonic: machineMs };
const OUTPUT_BYTES_PER_SECOND = 50_000_000;

/** Runs shell children in a separate process, where they cannot delay the node's heartbeats or scheduling. */
export class ShellHost {
  readonly #options: ShellHostOptions;
  readonly #throttle = new OutputThrottle(OUTPUT_BYTES_PER_SECOND);
  readonly #runs = new Map<string, ChildRun>();
  readonly #readers = new TailReaders((execution) => this.#runs.get(execution)?.output);
  readonly #services = new Services((execution) => this.#runs.has(execution));
  readonly #reported = new WeakSet<ChildRun>();
  readonly #sleep = new SuspendDetector();
  readonly #kernelKills: () => number;
  #kills = { count: 0, atMs: Number.NEGATIVE_INFINITY };
  #checkTimer: NodeJS.Timeout | null = null;
  #leaseTimer: NodeJS.Timeout | null = null;
  #processes: readonly ProcessInfo[] | null = null;

  constructor(options: ShellHostOptions) {
    this.#options = options;
    this.#kernelKills = options.kernelKills ?? kernelKills;
    process.on('exit', () => this.#services.scan());
  }

  receive(message: ToHost<ChildWork>): void {
    if (message.type === 'read') {
      const { question, wanted } = message;
      return this.#readers.read(wanted, (part) => {
        const waitsFor = this.#runs.get(wanted.execution)?.waitsFor();
        this.#options.send({ type: 'part', question, part: part && waitsFor ? { ...part, waitsFor } : part });
      });
    }
    if (message.type === 'kept-until') return this.#options.lease.heard(message.untilMs, machineMs());
    if (message.type === 'cancel') {
      this.#runs.get(message.execution)?.stop({ outcome: 'cancelled', reason: '' }, message.graceMs);
      return;
    }
    const { execution } = message.work;
    const run = new ChildRun({
      ...message.work,
      launcher: this.#options.launcher,
      throttle: this.#throttle,
      budget: this.#options.budget,
      listProcesses: () => this.#listProcesses(),
      killsBefore: this.#killsBefore(),
      kernelKills: this.#kernelKills,
      mayScanNow: () => this.#runs.size <= FEW_RUNS,
      ended: (ending) => {
        this.#runs.delete(execution);
        this.#services.scheduleScan(run.nodePid);
        this.#options.send({ type: 'ended', execution, ending });
      },
    });
    this.#runs.set(execution, run);
    run.launch();
    this.#checkTimer ??= setTimeout(() => this.#check(), CHECK_MS);
    if (run.isTriedAgain) this.#leaseTimer ??= setTimeout(() => this.#enforceLease(), CHECK_MS);
  }

  /** Called when the node is gone and outcomes can no longer be reported. */
  stopAll(graceMsMax = ORPHAN_GRACE_MS): void {
    for (const run of this.#runs.values()) {
      run.stop({ outcome: 'cancelled', reason: 'run host closed' }, Math.min(run.graceMs, graceMsMax));
    }
  }

  get runCount(): number {
    return this.#runs.size;
  }

  /** Cached for one event loop turn, so that runs stopped together share a scan. */
  #listProcesses(): readonly ProcessInfo[] {
    if (this.#processes === null) setImmediate(() => (this.#processes = null));
    this.#processes ??= listProcesses();
    return this.#processes;
  }

  /** Reading the count is the slowest part of a start, so runs that start together share one reading. */
  #killsBefore(): number {
    const nowMs = performance.now();
    if (nowMs - this.#kills.atMs >= CHECK_MS) this.#kills = { count: this.#kernelKills(), atMs: nowMs };
    return this.#kills.count;
  }

  /** Has its own timer because `#check` slows down under load, and a retry on another node will not wait. */
  #enforceLease(): void {
    const runs = [...this.#runs.values()].filter(({ isTriedAgain }) => isTriedAgain);
    this.#leaseTimer = runs.length === 0 ? null : setTimeout(() => this.#enforceLease(), CHECK_MS);
    const graceMs = this.#options.lease.graceMs(machineMs(), this.#sleep.awakeSinceMs(MACHINE));
    if (graceMs !== undefined) for (const run of runs) run.stop(NODE_STALLED_STOP, Math.min(run.graceMs, graceMs));
  }

  #check(): void {
    this.#checkTimer = null;
    if (this.#runs.size === 0) return;
    const startedMs = performance.now();
    // Skip new runs: most finish before they could be inspected.
    const old = [...this.#runs].filter(([, run]) => startedMs - run.launchedAtMs >= CHECK_MS);
    const processes = old.length > 0 ? listProcesses() : [];
    for (const [execution, run] of old) {
      run.check(processes);
      if (run.pid !== null && !this.#reported.has(run)) {
        this.#reported.add(run);
        this.#options.send({ type: 'leads-group', execution, pid: run.pid });
      }
    }
    const tookMs = performance.now() - startedMs;
    this.#checkTimer = setTimeout(() => this.#check(), Math.max(CHECK_MS, CHECK_SHARE * tookMs));
  }
}
