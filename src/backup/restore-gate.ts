/** `await-restore`: keeps an empty cluster empty, and therefore restorable, while its predecessor's backups exist. */
import type { Clock } from '../base/clock.ts';
import { messageOf } from '../base/errors.ts';
import { shellQuote } from '../jobs/options/split-words.ts';
import type { MetaRow } from '../scheduler/state/model/rows.ts';

export interface RestoreGateOptions {
  readonly clock: Clock;
  readonly place: string;
  readonly meta: () => Pick<MetaRow, 'namesIndex' | 'restoring'> | undefined;
  /** Resolves when `meta` shows every acknowledged write, such as the end of a restore. */
  readonly catchUp: () => Promise<unknown>;
  /** Returns the arguments with which `carillon restore` reads the predecessor's backup, if there is one. */
  readonly findPredecessor: () => Promise<readonly string[] | undefined>;
}

const LISTING_VALID_MS = 5_000;
/** After this time, writes are refused until the listing has finished. */
const LISTING_WAIT_MS = 3_000;
/** A health check must respond in time even if the store or the leader does not. */
const HEALTH_WAIT_MS = 300;

export class RestoreGate {
  readonly #options: RestoreGateOptions;
  #refusal: Promise<string | undefined> = Promise.resolve(undefined);
  #validUntilMs = -Infinity;
  #isDecided = false;
  #wasRefusing = false;

  constructor(options: RestoreGateOptions) {
    this.#options = options;
    // The first health check would not wait for a slow store.
    void this.#localRefusal().then((refusal) => {
      this.#wasRefusing = refusal !== undefined;
    });
  }

  /** Whether the cluster has been restored or has had a job. That is permanent. */
  get isDecided(): boolean {
    this.#isDecided ||= (this.#options.meta()?.namesIndex ?? 0) > 0;
    return this.#isDecided;
  }

  /** Returns why writes must wait, or undefined if they need not. */
  async refusal(): Promise<string | undefined> {
    const refusal = await this.#localRefusal();
    this.#wasRefusing = refusal !== undefined;
    // Without a leader, the local result stands.
    if (refusal !== undefined) await this.#options.catchUp().catch(() => {});
    return this.isDecided ? undefined : refusal;
  }

  /** For health checks. If the answer takes too long, returns the previous one. */
  async isRefusing(): Promise<boolean> {
    if (this.isDecided) return false;
    await new Promise((resolve) => {
      const timer = this.#options.clock.after(HEALTH_WAIT_MS, () => resolve(undefined));
      void this.refusal()
        .then(resolve, resolve)
        .finally(() => timer.cancel());
    });
    return this.#wasRefusing && !this.isDecided;
  }

  async #localRefusal(): Promise<string | undefined> {
    const { clock, meta } = this.#options;
    if (this.isDecided) return undefined;
    if (meta()?.restoring !== undefined)
      return 'a backup is being restored: try again when that is done. If carillon restore was interrupted, repeat it';
    if (clock.monotonic() >= this.#validUntilMs) this.#refusal = this.#list();
    return this.#refusal;
  }

  #list(): Promise<string | undefined> {
    const { clock, place, findPredecessor } = this.#options;
    const unreadable = (why: string): string => refusalText(`cannot be checked for backups (${why})`, [place]);
    this.#validUntilMs = Infinity;
    return new Promise((resolve) => {
      const timer = clock.after(LISTING_WAIT_MS, () => resolve(unreadable('no response yet')));
      const finish = (refusal: string | undefined): void => {
        timer.cancel();
        this.#validUntilMs = clock.monotonic() + LISTING_VALID_MS;
        this.#refusal = Promise.resolve(refusal);
        resolve(refusal);
      };
      findPredecessor().then(
        (found) => finish(found && refusalText('has backups of an earlier cluster', found)),
        (error: unknown) => finish(unreadable(messageOf(error).slice(0, 300))),
      );
    });
  }
}

function refusalText(finding: string, restoreArguments: readonly string[]): string {
  return [
    `this cluster is empty and backup-dir ${finding}, so writes are refused until an admin decides (await-restore)`,
    `to restore: carillon restore ${restoreArguments.map(shellQuote).join(' ')} --keep-waiting`,
    'to start empty: carillon restore --start-empty',
  ].join('\n');
}
