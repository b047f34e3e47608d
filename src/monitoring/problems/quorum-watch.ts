/**
 * Reports a lost quorum and its return without the log. Of the servers that reach each other, the one with the lowest ID
 * sends both notifications, and keeps the episode in a file across its restarts.
 */

import { whyNoLeader } from '../../api/cluster/state-checks.ts';
import { NO_LEADER_ADVICE } from '../../api/doctor/survival-rules.ts';
import type { Check } from '../../api/health-checks.ts';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/telemetry.ts';
import { DAY_MS, MINUTE_MS } from '../../base/time-units.ts';
import type { Survey } from '../../cluster/nats/nats-survey.ts';
import { type ClusterNews, PROBLEM_KINDS, quietMs, REPEAT_MS } from '../../jobs/problems/cluster-events.ts';
import { clusterNotification } from '../../messages/render.ts';
import type { NotificationSender } from '../../messages/sender.ts';
import type { Disk } from '../../store/disk.ts';
import type { BriefReport, QuorumStanding } from './find-problems.ts';

export interface QuorumWatchOptions {
  readonly self: { readonly node: string; readonly name: string };
  readonly checks: () => Promise<readonly Check[]>;
  /** The IDs of the cluster's servers. */
  readonly members: () => Promise<readonly string[]>;
  readonly survey: Survey;
  readonly sender: Pick<NotificationSender, 'send'>;
  /** The number of each recipient's open incidents. */
  readonly openIncidents: () => Promise<ReadonlyMap<string, number>>;
  readonly disk: Pick<Disk, 'readFile' | 'replaceFile'>;
  readonly clock: Clock;
  readonly log: Pick<Log, 'warn'>;
}

/** The latest notification. It replaces the one before, even if that is undelivered. */
interface Latest {
  readonly news: ClusterNews;
  readonly repeats: number;
  /** The receivers that still lack it; null for all. */
  readonly unreached: readonly string[] | null;
}

const FILE = 'no-quorum';

export class QuorumWatch {
  readonly #options: QuorumWatchOptions;
  readonly #loading: Promise<void>;
  #latest: Latest | undefined;
  #seen: { readonly standing: QuorumStanding; readonly sinceMs: number } = { standing: 'silent', sinceMs: 0 };
  #retryAtMs = 0;

  constructor(options: QuorumWatchOptions) {
    this.#options = options;
    // A missing or damaged file costs at most a duplicate, or the recovery.
    this.#loading = this.#load().catch(() => {});
  }

  get standing(): QuorumStanding {
    return this.#latest?.news.happening === 'cluster-problem' ? 'reported' : this.#seen.standing;
  }

  /** Call instead of a round while there is no subscriber. It drops open problems, which would become stale. */
  async roundWithoutSubscriber(): Promise<void> {
    this.#see('silent');
    await this.#loading;
    const latest = this.#latest;
    if (latest?.news.happening === 'cluster-problem')
      await this.#save({ ...latest, news: { ...latest.news, happening: 'cluster-recovered' }, unreached: [] });
  }

  async round(): Promise<void> {
    const { clock } = this.#options;
    await this.#loading;
    const checks = await this.#options.checks();
    const why = whyNoLeader(checks);
    const isRemoved = checks.some(({ name, isOk }) => name === 'member' && !isOk);
    // A removed server hears no leader, but only a quorum can have removed it.
    const lastedMs = this.#see(why === undefined || isRemoved ? 'led' : 'lost');
    const latest = this.#latest;
    if (this.standing === 'lost' && lastedMs >= PROBLEM_KINDS['no-quorum'].afterMs && (await this.#isSender()))
      return this.#send(this.#newEpisode(why ?? '', lastedMs));
    if (latest === undefined) return;
    const { news, repeats, unreached } = latest;
    if (this.standing === 'reported' && this.#seen.standing === 'led') {
      // An undelivered report is not retried meanwhile, since it would look like a new outage.
      if (lastedMs < quietMs(repeats)) return;
      const recovery: ClusterNews = { ...news, happening: 'cluster-recovered', advice: '', atMs: clock.now() };
      return this.#send({ news: recovery, repeats, unreached: null });
    }
    if (unreached?.length !== 0 && clock.monotonic() >= this.#retryAtMs && clock.now() - news.atMs < DAY_MS)
      await this.#send(latest);
  }

  /** Returns how long the standing has lasted. */
  #see(standing: QuorumStanding): number {
    const nowMs = this.#options.clock.monotonic();
    if (standing !== this.#seen.standing) this.#seen = { standing, sinceMs: nowMs };
    return nowMs - this.#seen.sinceMs;
  }

  async #isSender(): Promise<boolean> {
    const { self, members, survey } = this.#options;
    const nodes = await members();
    if (!nodes.includes(self.node)) return false;
    return [...(await survey(nodes))].every(([node, { report }]) => {
      const { quorum = 'silent' }: BriefReport = Object(report);
      return quorum === 'silent' || (quorum === 'lost' && node >= self.node);
    });
  }

  #newEpisode(why: string, lastedMs: number): Latest {
    const { self, clock } = this.#options;
    const [atMs, last] = [clock.now(), this.#latest];
    const text = `${self.name} finds no quorum, without which no job starts (${why})`;
    const problem = {
      id: `no-quorum-${atMs}`,
      kind: 'no-quorum',
      subject: '',
      text,
      sinceMs: atMs - Math.round(lastedMs),
    } as const;
    return {
      news: { happening: 'cluster-problem', problem, advice: NO_LEADER_ADVICE, atMs },
      repeats: last !== undefined && atMs - last.news.atMs < REPEAT_MS ? last.repeats + 1 : 0,
      unreached: null,
    };
  }

  async #send(latest: Latest): Promise<void> {
    const { sender, clock, log, openIncidents } = this.#options;
    // If the state is unreadable, a recovery waits for the next round. The loss of quorum must not depend on it.
    const open = latest.news.happening === 'cluster-recovered' ? await openIncidents() : undefined;
    const mayBeRepeated = latest === this.#latest;
    if (!mayBeRepeated) await this.#save(latest);
    this.#retryAtMs = clock.monotonic() + MINUTE_MS;
    const failures = await sender.send(clusterNotification(latest.news, mayBeRepeated), latest.unreached, open);
    for (const { receiver, error } of failures)
      log.warn('a notification about the quorum was not delivered', { receiver, error });
    await this.#save({ ...latest, unreached: failures.flatMap(({ receiver, isFinal }) => (isFinal ? [] : receiver)) });
  }

  async #save(latest: Latest): Promise<void> {
    this.#latest = latest;
    // A full disk must not stop the notification.
    await this.#options.disk.replaceFile(FILE, Buffer.from(JSON.stringify(latest))).catch(() => {});
  }

  async #load(): Promise<void> {
    const latest: Latest = JSON.parse(new TextDecoder().decode(await this.#options.disk.readFile(FILE)));
    if (typeof latest.news.problem.text === 'string' && Number.isInteger(latest.repeats)) this.#latest = latest;
  }
}
