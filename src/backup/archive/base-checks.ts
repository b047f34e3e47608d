/** Verifies the base backups that an archive relies on. The newest and the damaged ones are reread regularly. */
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/telemetry.ts';
import { type BackupProblem, rereadPauseMs, verifyStored } from '../verify-stored.ts';
import { type Base, pathOf } from './timeline.ts';

interface BaseCheckOptions {
  readonly clock: Clock;
  readonly log: Log;
  /** The names of the files that an earlier leader found damaged. */
  readonly reportedDamage: () => readonly string[];
}

export class BaseChecks {
  readonly #options: BaseCheckOptions;
  readonly #signal: AbortSignal;
  /** By `idOf`, for the files of the latest listing. */
  readonly #results = new Map<string, { readonly isIntact: boolean; readonly rereadMs: number }>();
  /** The names of the files that were damaged when they were last read. */
  #suspects: Set<string> | undefined;
  #listed: readonly Base[] = [];

  constructor(options: BaseCheckOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
  }

  /** Those of the latest listing, oldest first. */
  get damaged(): readonly Base[] {
    return this.#listed.filter(({ name }) => this.#suspects?.has(name));
  }

  /** Returns the newest base backup's index, or -1 if it is damaged. Throws if it cannot be read. */
  async verifyNewest(bases: readonly Base[]): Promise<number> {
    const listed = new Set(bases.map(idOf));
    for (const id of this.#results.keys()) if (!listed.has(id)) this.#results.delete(id);
    const suspects = new Set(this.#suspects ?? this.#options.reportedDamage());
    this.#suspects = new Set(bases.map(({ name }) => name).filter((name) => suspects.has(name)));
    this.#listed = bases;
    const newest = bases.filter(({ index }) => index === bases.at(-1)?.index);
    const verified = newest.find((base) => this.#results.get(idOf(base))?.isIntact);
    // An operator may have put back an intact copy.
    for (const base of this.damaged)
      if (this.#isDue(base) && (verified || !newest.includes(base))) await this.#verify(base);
    if (verified !== undefined && !this.#isDue(verified)) return verified.index;
    for (const base of new Set([verified ?? [], newest].flat())) {
      const problem = await this.#verify(base);
      if (problem === undefined) return base.index;
      if (!isDamaged(base, problem)) throw new Error(`${pathOf(base)}: ${problem.message}`);
      this.#warn(base, problem);
    }
    return -1;
  }

  /** Skips those that have failed a check before. */
  async lastIntact(bases: readonly Base[]): Promise<Base | undefined> {
    for (const base of bases.toReversed()) {
      const problem = this.#results.has(idOf(base)) ? undefined : await this.#verify(base);
      if (problem !== undefined) this.#warn(base, problem);
      if (this.#results.get(idOf(base))?.isIntact) return base;
    }
    return undefined;
  }

  #isDue(base: Base): boolean {
    return this.#options.clock.monotonic() >= (this.#results.get(idOf(base))?.rereadMs ?? -Infinity);
  }

  async #verify(base: Base): Promise<BackupProblem | undefined> {
    const problem = await verifyStored({ store: base.store, clock: this.#options.clock }, base.name, this.#signal);
    this.#signal.throwIfAborted();
    const rereadMs = this.#options.clock.monotonic() + rereadPauseMs(base.bytes);
    this.#results.set(idOf(base), { isIntact: problem === undefined, rereadMs });
    if (problem === undefined) this.#suspects?.delete(base.name);
    else if (isDamaged(base, problem)) this.#suspects?.add(base.name);
    return problem;
  }

  #warn(base: Base, { message }: BackupProblem): void {
    this.#options.log.warn(`continuous backup cannot use ${pathOf(base)}: ${message}`);
  }
}

/** S3 refuses a ranged read of an empty object. */
function isDamaged({ bytes }: Base, problem: BackupProblem): boolean {
  return problem.isDamaged || bytes === 0;
}

function idOf(base: Base): string {
  return `${pathOf(base)} ${base.bytes}`;
}
