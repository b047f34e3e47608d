/** Shutdown signals: the first drains the node and stops it gracefully, the second exits immediately. */
import { exitWithCode } from '../base/process/system-native-work.ts';
import type { Log } from '../base/telemetry.ts';
import { formatDuration } from '../jobs/schedule/time/duration.ts';
import type { RunningNode } from '../node/node.ts';
import { phases } from './phases.ts';

/** Time allowed for shutdown beyond the drain timeout and the jobs' grace period. */
const STOP_MS = 10_000;
/** Signals this close together count as one: npm forwards the Ctrl-C that the terminal has already delivered. */
const DUPLICATE_SIGNAL_MS = 300;

export class StopSignals {
  readonly #drainMs: number;
  readonly #log: Log;
  #deadline: NodeJS.Timeout | null = null;
  /** SIGTERM may be a service restart; SIGINT (Ctrl-C) means stop everything. */
  #isRestart = false;
  /** Resolves on the first signal, even if it arrives during start-up. */
  readonly asked: Promise<void>;

  constructor(drainMs: number, log: Log) {
    this.#drainMs = drainMs;
    this.#log = log;
    this.asked = new Promise((resolve) => {
      let firstSignalMs: number | null = null;
      const onSignal = (signal: NodeJS.Signals): void => {
        const nowMs = performance.now();
        if (firstSignalMs !== null) return nowMs - firstSignalMs < DUPLICATE_SIGNAL_MS ? undefined : exitWithCode(1);
        firstSignalMs = nowMs;
        this.#isRestart = signal === 'SIGTERM';
        const longest = formatDuration(drainMs);
        log.info(
          `${signal}: shutting down; waiting up to ${longest} for running jobs; a second signal stops immediately`,
        );
        this.startDeadline();
        resolve();
      };
      process.on('SIGINT', onSignal);
      process.on('SIGTERM', onSignal);
    });
  }

  /** Bounds the shutdown. Call it if the node stops for a reason other than a signal. */
  startDeadline(): void {
    if (this.#deadline === null) this.#exitWithin(this.#drainMs + STOP_MS);
  }

  /** Drains the node, extending the shutdown deadline by the grace period of any jobs still running. */
  async drain(node: RunningNode): Promise<void> {
    const onEnding = (graceMs: number): void => {
      const [drained, grace] = [formatDuration(this.#drainMs), formatDuration(graceMs)];
      this.#log.warn(`jobs are still running after ${drained}: sending TERM, then KILL after at most ${grace}`);
      this.#exitWithin(graceMs + STOP_MS);
    };
    phases.stopping('running jobs and the delivery of their results');
    const isDrained = await node.drain(this.#drainMs, onEnding, this.#isRestart);
    if (!isDrained) this.#log.warn('some results are undelivered: they will be sent when this node restarts');
  }

  #exitWithin(limitMs: number): void {
    if (this.#deadline !== null) clearTimeout(this.#deadline);
    this.#deadline = setTimeout(() => {
      this.#log.error(`the shutdown deadline has passed while waiting for ${phases.current}: exiting`);
      exitWithCode(1);
    }, limitMs);
    this.#deadline.unref();
  }
}
