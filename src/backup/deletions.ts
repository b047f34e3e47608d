/** Notices backups that something other than the cluster's retention has deleted. */
import type { Clock } from '../base/clock.ts';
import type { Log } from '../base/telemetry.ts';
import { pluralize } from '../base/text/pluralize.ts';
import { HOUR_MS } from '../base/time-units.ts';
import type { BackupListing, StoredBackup } from './catalog.ts';

export class DeletionCheck {
  /** The backups that retention keeps, newest first. */
  expected: readonly StoredBackup[] = [];
  /** The age at which old backups were last deleted. */
  #trimmedAgeMs = Infinity;

  /** Describes the missing backups. A lifecycle rule deletes old ones at a steady age, which is reported only once. */
  findLoss({ own, others }: BackupListing, nowMs: number): string | undefined {
    const { expected } = this;
    const listed = new Set([...own, ...others].map(({ name }) => name));
    const missing = expected.filter(({ name }) => !listed.has(name));
    this.expected = expected.filter(({ name }) => listed.has(name));
    const [newest] = missing;
    if (newest === undefined) return undefined;
    const isTrim = newest.atMs < (this.expected.at(-1)?.atMs ?? 0);
    const isKnown = isTrim && nowMs - newest.atMs > this.#trimmedAgeMs / 2;
    if (isTrim) this.#trimmedAgeMs = nowMs - newest.atMs;
    return isKnown ? undefined : `${pluralize(missing.length, 'scheduled backup')}, up to ${newest.name}`;
  }
}

/** Deleted files may never come back, so their problem ends by itself. */
const REPORTED_MS = HOUR_MS;

export class RecentLoss {
  readonly #options: { readonly clock: Clock; readonly log: Log };
  #text = '';
  #untilMs = -Infinity;

  constructor(options: { readonly clock: Clock; readonly log: Log }) {
    this.#options = options;
  }

  record(files: string): void {
    this.#text = `files have disappeared from backup-dir, and Carillon did not delete them: ${files}`;
    this.#untilMs = this.#options.clock.monotonic() + REPORTED_MS;
    this.#options.log.warn(this.#text);
  }

  get text(): string | undefined {
    return this.#options.clock.monotonic() < this.#untilMs ? this.#text : undefined;
  }
}
