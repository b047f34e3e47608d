/**
 * What this process is waiting for while it starts or stops. A phase lasts until the next begins, so no step is
 * unwatched. Start-up has no timeout, since a busy machine is slow but still makes progress.
 */
import type { Clock } from '../base/clock.ts';
import { watchSlowStep } from '../base/log/slow-start.ts';
import { SystemClock } from '../base/system-clock.ts';
import type { Log } from '../base/telemetry.ts';

export class Phases {
  /** Replaced once the log settings are known. */
  log: Pick<Log, 'warn'> = { warn: (message) => void process.stderr.write(`carillon: ${message}\n`) };
  readonly #clock: Clock;
  #current: string | null = null;
  #stopWatching = (): void => {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Completes "waiting for …". Null while the node is up. */
  get current(): string | null {
    return this.#current;
  }

  starting(what: string): void {
    this.#enter('start-up', what);
  }

  stopping(what: string): void {
    this.#enter('shutdown', what);
  }

  end(): void {
    this.#stopWatching();
    this.#current = null;
  }

  #enter(stage: 'start-up' | 'shutdown', what: string): void {
    this.end();
    this.#current = what;
    this.#stopWatching = watchSlowStep({ clock: this.#clock, log: this.log }, stage, what);
  }
}

export const phases: Phases = new Phases(new SystemClock({ unref: true }));
