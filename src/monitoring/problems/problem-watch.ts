/**
 * The leader's search for the cluster's own problems (decision 0062). It reads jobs only while an agent is lost.
 *
 *   Raft status, reports ─► findings ─► lasted, or gone for long enough ─► note-problem ─► notification queue
 */

import type { Backend } from '../../api/backend.ts';
import type { Cluster } from '../../api/cluster/schemas.ts';
import type { CurrentProblems } from '../../api/problems/current-problems.ts';
import type { Clock } from '../../base/clock.ts';
import type { Survey } from '../../cluster/nats/nats-survey.ts';
import { PROBLEM_KINDS, type ProblemName, problemKey, quietMs } from '../../jobs/problems/cluster-events.ts';
import { isRestoring } from '../../scheduler/state/cluster/restore.ts';
import type { Episode, ProblemNote } from '../../scheduler/state/model/notification-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { RowLookup } from '../../scheduler/state/model/state-row.ts';
import { episodesOf, findEpisode, isNews } from '../../scheduler/state/notifications/cluster-problems.ts';
import { mayBeInUse } from '../outlook/stored-expiries.ts';
import { type Finding, findProblems, isGone, type WatchedFacts } from './find-problems.ts';
import { judgeReceivers } from './refusing-receivers.ts';

export interface ProblemWatchOptions {
  readonly backend: Pick<Backend, 'isLeading' | 'submit'>;
  readonly reader: RowLookup;
  readonly clock: Clock;
  readonly makeRequestId: () => string;
  /** As in `cluster status`. Rejects if it is not known. */
  readonly servers: () => Promise<readonly Pick<Cluster['servers'][number], 'name' | 'node' | 'alive'>[]>;
  /** Collects `BriefReport`s, including this server's. */
  readonly survey: Survey;
  readonly current: CurrentProblems;
  readonly neededAgents: () => Promise<readonly string[]>;
  readonly hasReceiver: (name: string) => boolean;
  readonly foreignBackups: () => WatchedFacts['foreignBackups'];
  readonly archive: () => WatchedFacts['archive'];
  readonly backupLoss: () => WatchedFacts['backupLoss'];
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

  /** Call instead of a round while there is no subscriber. It drops open episodes, so that a later rule gets them. */
  async roundWithoutSubscriber(): Promise<void> {
    const { backend, reader } = this.#options;
    if (backend.isLeading() && episodesOf(reader).some(({ endedMs }) => endedMs === null)) await this.#submit(null);
    await this.#detect();
  }

  async round(): Promise<void> {
    const { backend, reader, clock } = this.#options;
    for (const note of await this.#detect())
      if (backend.isLeading() && isNews(episodesOf(reader), note, clock.now())) await this.#submit(note);
  }

  /** Updates the current problems, and returns the problems and recoveries that have lasted long enough to be recorded. */
  async #detect(): Promise<readonly ProblemNote[]> {
    const { backend, reader, clock, current } = this.#options;
    const earlier = this.#foundMs;
    this.#foundMs = new Map();
    const meta = backend.isLeading() ? reader.get(keys.meta) : undefined;
    if (meta === undefined || isRestoring({ meta })) return [];
    const facts = await this.#gather();
    const findings = findProblems(facts);
    const nowMs = clock.monotonic();
    const lasting: ProblemNote[] = [];
    const changes = [...changesOf(findings, facts, episodesOf(reader))];
    current.setEnding(changes.map(({ note }) => note).filter(({ text }) => text === null));
    for (const { note, afterMs } of changes) {
      const key = `${note.text === null} ${problemKey(note)}`;
      // Several servers report the same token.
      if (this.#foundMs.has(key)) continue;
      const foundMs = earlier.get(key) ?? nowMs;
      this.#foundMs.set(key, foundMs);
      if (nowMs - foundMs >= afterMs) lasting.push(note);
    }
    const open = [...current.list(), ...lasting].filter((one) => one.text !== null && !hasEnded(one, findings, facts));
    current.replace([...new Map(open.map((one) => [problemKey(one), one])).values()]);
    return lasting;
  }

  async #submit(note: ProblemNote | null): Promise<void> {
    const { backend, makeRequestId } = this.#options;
    await backend.submit({ requestId: makeRequestId(), bodyHash: '', intent: { type: 'note-problem', note } });
  }

  async #gather(): Promise<WatchedFacts> {
    const { reader, clock, survey, backupFailure, current, hasReceiver } = this.#options;
    const servers = await this.#options.servers();
    const replies = await survey(
      servers.filter(({ alive }) => alive !== false).map(({ node }) => node),
      current.list(),
    );
    // Damaged job rows must not hide the other problems.
    const neededAgents = await this.#options.neededAgents().catch(() => undefined);
    const outcomes = [...replies.values()].flatMap(({ report }) => Object(report).receivers ?? []);
    const meta = reader.get(keys.meta);
    const { shortage, loggedMs = 0 } = meta ?? {};
    return {
      servers: servers.map(({ name, node, alive }) => {
        const reply = replies.get(node);
        return { name: name || node.slice(0, 8), alive, reply: reply && { ...reply, report: Object(reply.report) } };
      }),
      neededAgents,
      receivers: judgeReceivers(outcomes, { nowMs: clock.now(), episodes: episodesOf(reader), hasReceiver }),
      shortage,
      loggedAheadMs: loggedMs - clock.now(),
      foreignBackups: this.#options.foreignBackups(),
      archive: this.#options.archive(),
      backupLoss: this.#options.backupLoss(),
      backupFailure: backupFailure(),
      mayBeInUse: (token) => mayBeInUse(reader, token, clock.now()),
    };
  }
}

function* changesOf(
  findings: readonly Finding[],
  facts: WatchedFacts,
  episodes: readonly Episode[],
): Generator<Change> {
  for (const { isOver, ...note } of findings)
    if (!isOver || findEpisode(episodes, note)?.occurrence !== note.occurrence)
      yield { note, afterMs: PROBLEM_KINDS[note.kind].afterMs };
  for (const { problem, repeats } of episodes.filter(({ endedMs }) => endedMs === null)) {
    if (!hasEnded(problem, findings, facts)) continue;
    const found = findingOf(problem, findings);
    const covered = found?.occurrence === undefined ? {} : { occurrence: found.occurrence };
    yield { note: { kind: problem.kind, subject: problem.subject, text: null, ...covered }, afterMs: quietMs(repeats) };
  }
}

function hasEnded(problem: ProblemName, findings: readonly Finding[], facts: WatchedFacts): boolean {
  const found = findingOf(problem, findings);
  return found === undefined ? isGone(problem, facts) : found.isOver === true;
}

function findingOf({ kind, subject }: ProblemName, findings: readonly Finding[]): Finding | undefined {
  return findings.find((finding) => finding.kind === kind && finding.subject === subject);
}
