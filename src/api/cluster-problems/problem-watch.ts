/**
 * The leader's search for the cluster's own problems (decision 0062). It reads a few rows and no job.
 *
 *   Raft status, reports ─► findings ─► lasted, or gone for long enough ─► note-problem ─► notification queue
 */
import type { Clock } from '../../base/clock.ts';
import type { Survey } from '../../cluster/nats/nats-survey.ts';
import { PROBLEM_KINDS, problemKey, quietMs } from '../../messages/cluster-events.ts';
import { isRestoring } from '../../scheduler/state/cluster/restore.ts';
import { hasFeature } from '../../scheduler/state/model/feature-level.ts';
import type { Episode, ProblemNote } from '../../scheduler/state/model/notification-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { RowLookup } from '../../scheduler/state/model/state-row.ts';
import { episodesOf, findEpisode, isNews } from '../../scheduler/state/notifications/cluster-problems.ts';
import type { Backend } from '../backend.ts';
import type { Cluster } from '../cluster/schemas.ts';
import { mayBeInUse } from '../expiry/stored-expiries.ts';
import { findProblems, isGone, type WatchedFacts } from './find-problems.ts';

export interface ProblemWatchOptions {
  readonly backend: Pick<Backend, 'isLeading' | 'submit'>;
  readonly reader: RowLookup;
  readonly clock: Clock;
  readonly makeRequestId: () => string;
  /** As in `cluster status`. Rejects if it is not known. */
  readonly servers: () => Promise<readonly Pick<Cluster['servers'][number], 'name' | 'node' | 'alive'>[]>;
  /** Collects `BriefReport`s, including this server's. */
  readonly survey: Survey;
  readonly foreignBackups: () => WatchedFacts['foreignBackups'];
  readonly archiveLag: () => WatchedFacts['archiveLag'];
  readonly backupFailure: () => WatchedFacts['backupFailure'];
}

interface Change {
  readonly note: ProblemNote;
  /** How long every round must have found it. */
  readonly afterMs: number;
}

export class ProblemWatch {
  readonly #options: ProblemWatchOptions;
  /** When each change was first found, in monotonic time: cluster time may be stalled. */
  #foundMs = new Map<string, number>();

  constructor(options: ProblemWatchOptions) {
    this.#options = options;
  }

  /** Call instead of a round while there is no subscriber. It drops open problems, which would become stale. */
  async reset(): Promise<void> {
    const { backend, reader } = this.#options;
    this.#foundMs = new Map();
    if (backend.isLeading() && episodesOf(reader).some(({ endedMs }) => endedMs === null)) await this.#submit(null);
  }

  async round(): Promise<void> {
    const { backend, reader, clock } = this.#options;
    const earlier = this.#foundMs;
    this.#foundMs = new Map();
    const meta = backend.isLeading() ? reader.get(keys.meta) : undefined;
    if (meta === undefined || !hasFeature({ meta }, 'cluster-problems') || isRestoring({ meta })) return;
    const facts = await this.#gather();
    const episodes = episodesOf(reader);
    const nowMs = clock.monotonic();
    for (const { note, afterMs } of changesOf(facts, episodes)) {
      const key = `${note.text === null} ${problemKey(note)}`;
      // Several servers report the same token.
      if (this.#foundMs.has(key) || !isNews(episodes, note, clock.now())) continue;
      const foundMs = earlier.get(key) ?? nowMs;
      this.#foundMs.set(key, foundMs);
      if (nowMs - foundMs >= afterMs && backend.isLeading()) await this.#submit(note);
    }
  }

  async #submit(note: ProblemNote | null): Promise<void> {
    const { backend, makeRequestId } = this.#options;
    await backend.submit({ requestId: makeRequestId(), bodyHash: '', intent: { type: 'note-problem', note } });
  }

  async #gather(): Promise<WatchedFacts> {
    const { reader, clock, survey, backupFailure } = this.#options;
    const servers = await this.#options.servers();
    const replies = await survey(servers.filter(({ alive }) => alive !== false).map(({ node }) => node));
    const meta = reader.get(keys.meta);
    const { shortage, loggedMs = 0 } = meta ?? {};
    return {
      servers: servers.map(({ name, node, alive }) => {
        const reply = replies.get(node);
        return { name: name || node.slice(0, 8), alive, reply: reply && { ...reply, report: Object(reply.report) } };
      }),
      shortage,
      loggedAheadMs: loggedMs - clock.now(),
      // An older leader fails on an episode whose kind it does not know.
      foreignBackups: meta && hasFeature({ meta }, 'backup-problems') ? this.#options.foreignBackups() : null,
      archiveLag: meta && hasFeature({ meta }, 'backup-problems') ? this.#options.archiveLag() : null,
      backupFailure: backupFailure(),
      mayBeInUse: (token) => mayBeInUse(reader, token, clock.now()),
    };
  }
}

function* changesOf(facts: WatchedFacts, episodes: readonly Episode[]): Generator<Change> {
  const findings = findProblems(facts);
  for (const { isOver, ...note } of findings)
    if (!isOver || findEpisode(episodes, note)?.occurrence !== note.occurrence)
      yield { note, afterMs: PROBLEM_KINDS[note.kind].afterMs };
  for (const { problem, repeats } of episodes.filter(({ endedMs }) => endedMs === null)) {
    const found = findings.find((finding) => problemKey(finding) === problemKey(problem));
    if (!(found === undefined ? isGone(problem, facts) : found.isOver)) continue;
    const covered = found?.occurrence === undefined ? {} : { occurrence: found.occurrence };
    yield { note: { kind: problem.kind, subject: problem.subject, text: null, ...covered }, afterMs: quietMs(repeats) };
  }
}
