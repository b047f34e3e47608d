/** Verifies the base backups that an archive relies on. An intact one is read again only if its size changes. */
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/telemetry.ts';
import { type BackupProblem, verifyStored } from '../verify-stored.ts';
import { type Base, pathOf } from './timeline.ts';

interface BaseCheckOptions {
  readonly clock: Clock;
  readonly log: Log;
}

export class BaseChecks {
  readonly #options: BaseCheckOptions;
  readonly #signal: AbortSignal;
  /** By `idOf`, for the files of the latest listing. */
  readonly #isIntact = new Map<string, boolean>();

  constructor(options: BaseCheckOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
  }

  /** Returns the newest base backup's index, or -1 if it is damaged. Throws if it cannot be read. */
  async verifyNewest(bases: readonly Base[]): Promise<number> {
    const listed = new Set(bases.map(idOf));
    for (const id of this.#isIntact.keys()) if (!listed.has(id)) this.#isIntact.delete(id);
    const newest = bases.filter(({ index }) => index === bases.at(-1)?.index);
    const verified = newest.find((base) => this.#isIntact.get(idOf(base)));
    if (verified !== undefined) return verified.index;
    for (const base of newest) {
      const problem = await this.#verify(base);
      if (problem === undefined) return base.index;
      // S3 refuses a ranged read of an empty object.
      if (!problem.isDamaged && base.bytes > 0) throw new Error(`${pathOf(base)}: ${problem.message}`);
      this.#warn(base, problem);
    }
    return -1;
  }

  /** Skips those that have failed a check before. */
  async lastIntact(bases: readonly Base[]): Promise<Base | undefined> {
    for (const base of bases.toReversed()) {
      const problem = this.#isIntact.has(idOf(base)) ? undefined : await this.#verify(base);
      if (problem !== undefined) this.#warn(base, problem);
      if (this.#isIntact.get(idOf(base))) return base;
    }
    return undefined;
  }

  async #verify(base: Base): Promise<BackupProblem | undefined> {
    const problem = await verifyStored({ store: base.store, clock: this.#options.clock }, base.name, this.#signal);
    this.#signal.throwIfAborted();
    this.#isIntact.set(idOf(base), problem === undefined);
    return problem;
  }

  #warn(base: Base, { message }: BackupProblem): void {
    this.#options.log.warn(`continuous backup cannot use ${pathOf(base)}: ${message}`);
  }
}

function idOf(base: Base): string {
  return `${pathOf(base)} ${base.bytes}`;
}
