/**
 * Derives the cluster's disk space status from the voters' heartbeats: the best status that a quorum meets. So one full
 * server blocks nothing, but if a quorum is nearly full, the cluster refuses work before the log and the state run out
 * of space.
 */
import type { Log } from '../base/telemetry.ts';
import type { Clock } from '../base/time.ts';
import { type ClusterShortage, isSameShortage, shortageText } from '../scheduler/state/shortage.ts';
import type { Shortage } from '../store/shortage.ts';

export interface ShortagesOptions {
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly log: Pick<Log, 'info' | 'warn'>;
  readonly voters: () => readonly string[];
  /** Returns undefined for a node without a session, which is ignored until it has one. */
  readonly nameOf: (node: string) => string | undefined;
}

interface Heard {
  readonly shortage: Shortage | null;
  readonly atMs: number;
}

/** A server that has been silent for ten heartbeats counts as having no space. */
const HEARD_MS = 10_000;
/** A successor must have been heard from this recently: a transfer to a dead server blocks writes for a while. */
const HEIR_HEARD_MS = 2_500;
/** By this time a new leader has heard from all live servers. */
const SETTLE_MS = 3_000;

export class Shortages {
  readonly #options: ShortagesOptions;
  readonly #heard = new Map<string, Heard>();
  #sinceMs = 0;
  /** The status that was last logged. */
  #told: ClusterShortage | null = null;

  constructor(options: ShortagesOptions) {
    this.#options = options;
  }

  /** Call when this server gains or loses leadership. */
  restart(): void {
    this.#heard.clear();
    this.#sinceMs = this.#options.clock.monotonic();
    this.#told = null;
  }

  hear(node: string, shortage: Shortage | undefined): void {
    if (!this.#options.voters().includes(node)) return;
    this.#heard.set(node, { shortage: shortage ?? null, atMs: this.#options.clock.monotonic() });
  }

  /**
   * If the leader's disk is nearly full, returns a voter with enough space to take over. Otherwise, or if there is
   * none, returns undefined, so two full servers never pass leadership back and forth.
   */
  successorOf(leader: string): string | undefined {
    const { clock, voters } = this.#options;
    if (this.#heard.get(leader)?.shortage?.isScarce !== true) return undefined;
    const sinceMs = clock.monotonic() - HEIR_HEARD_MS;
    return voters().find((node) => {
      const word = this.#heard.get(node);
      return word !== undefined && word.shortage === null && word.atMs >= sinceMs;
    });
  }

  /** Returns the status that should replace `noted`, or undefined if there is no change. */
  update(noted: ClusterShortage | null): ClusterShortage | null | undefined {
    const found = this.#find();
    return found === undefined || isSameShortage(found, noted) ? undefined : found;
  }

  /** Logs the recorded status whenever it changes, because an operator must act on it. */
  report(noted: ClusterShortage | null): void {
    const { log } = this.#options;
    if (isSameShortage(noted, this.#told)) return;
    this.#told = noted;
    if (noted === null) return log.info('the servers have enough disk space again; accepting new jobs and runs');
    const what = noted.isScarce
      ? 'scheduled runs are missed (shed) and no work starts'
      : 'jobs cannot be added, enabled or run manually';
    log.warn(`the servers are low on disk space (free: ${shortageText(noted)}): ${what} until space is freed`);
  }

  #find(): ClusterShortage | null | undefined {
    const { clock, voters, nameOf } = this.#options;
    const nowMs = clock.monotonic();
    const electorate = voters();
    const heard = electorate.flatMap((node) => {
      const [word, name] = [this.#heard.get(node), nameOf(node)];
      if (word === undefined || name === undefined || nowMs - word.atMs > HEARD_MS) return [];
      return [{ name, shortage: word.shortage }];
    });
    const isSettled = nowMs - this.#sinceMs >= SETTLE_MS;
    const grades = heard.map(({ shortage }) => gradeOf(shortage));
    const grade = gradeOfMost(grades, electorate.length, isSettled);
    if (grade === undefined) return undefined;
    if (grade === ENOUGH) return null;
    const servers = heard
      .flatMap(({ name, shortage }) => (shortage === null ? [] : [{ name, freeBytes: shortage.freeBytes }]))
      .sort((left, right) => (left.name < right.name ? -1 : 1));
    return { isScarce: grade === SCARCE, servers };
  }
}

const ENOUGH = 0;
const LOW = 1;
const SCARCE = 2;

function gradeOf(shortage: Shortage | null): number {
  if (shortage === null) return ENOUGH;
  return shortage.isScarce ? SCARCE : LOW;
}

/**
 * Returns the best grade that a quorum of voters meets. Returns undefined if too few have reported, or if the leader is
 * new and a missing report could change the result.
 */
function gradeOfMost(heard: readonly number[], voters: number, isSettled: boolean): number | undefined {
  const quorum = Math.floor(voters / 2) + 1;
  const sorted = heard.toSorted((left, right) => left - right);
  const grade = sorted[quorum - 1];
  const unheard = voters - heard.length;
  const gradeAtBest = unheard >= quorum ? ENOUGH : sorted[quorum - 1 - unheard];
  return isSettled || grade === gradeAtBest ? grade : undefined;
}
