/**
 * Applies the rule in the background: on every server for its health report, and on the leader for notifications
 * and acknowledgements.
 */

import type { AttentionReader, Survey } from '../../api/problems/attention-reader.ts';
import { foldSteps, type JobProblem } from '../../api/problems/select.ts';
import type { ApiContext } from '../../api/request.ts';
import type { DiskReader } from '../../api/state/disk-reader.ts';
import type { JobEntry } from '../../api/state/job-entry.ts';
import { pause } from '../../base/system-clock.ts';
import { ATTENTION_KINDS } from '../../jobs/attention.ts';
import { jobRow } from '../../scheduler/state/core/apply-context.ts';
import type { AttentionNote } from '../../scheduler/state/model/notification-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../scheduler/state/model/rows.ts';
import { QUIET_MS } from '../../scheduler/state/notifications/incidents.ts';
import { hasSubscribers } from '../../scheduler/state/notifications/subscribers.ts';
import { startRounds, surveyIntervalMs } from '../rounds.ts';
import { coveredByStep, endOfIncident, holdKeyOf, holdMsOf, startsIncident } from './incident-notes.ts';
import { NewReceivers } from './new-receivers.ts';

interface WatchOptions extends Pick<ApiContext, 'clock' | 'makeRequestId'> {
  readonly backend: Pick<ApiContext['backend'], 'isLeading' | 'submit'> & { readonly attention: AttentionReader };
  readonly reader: DiskReader;
}

/** Per log entry. */
export const NOTES_MAX = 100;
/** Further notes wait for the next round. */
const ROUND_NOTES_MAX = 1_000;
const JOBS_PER_TURN = 200;

export class AttentionWatch {
  readonly #options: WatchOptions;
  /** When each notified or acknowledged problem was first found to be gone. A new leader starts the time again. */
  #goneMs = new Map<string, number>();
  /** When each problem without an incident was first found. */
  #foundMs = new Map<string, number>();
  readonly #newReceivers = new NewReceivers();
  #jobs = 0;

  constructor(options: WatchOptions) {
    this.#options = options;
  }

  /** Returns a function that stops the watch. */
  start(): () => void {
    const { clock } = this.#options;
    return startRounds({ clock, round: () => this.round(), intervalMs: () => surveyIntervalMs(this.#jobs) });
  }

  async round(): Promise<void> {
    const { backend, reader, makeRequestId } = this.#options;
    const survey = await backend.attention.survey();
    this.#jobs = survey.jobs.length;
    const meta = reader.get(keys.meta);
    if (!backend.isLeading() || meta === undefined) {
      if (meta !== undefined) this.#newReceivers.update(meta.wishes ?? [], []);
      this.#foundMs.clear();
      return this.#goneMs.clear();
    }
    const all = [
      ...(await this.#newAttention(survey, meta)),
      ...(await this.#newIncidents(survey, meta)),
      ...this.#ended(survey, meta),
      ...(await this.#forNewReceivers(survey, meta)),
    ];
    for (let at = 0; at < Math.min(all.length, ROUND_NOTES_MAX); at += NOTES_MAX) {
      const intent = { type: 'note-attention', notes: all.slice(at, at + NOTES_MAX) } as const;
      await backend.submit({ requestId: makeRequestId(), bodyHash: '', intent });
      this.#newReceivers.onSubmitted(intent.notes);
    }
  }

  async #newAttention({ problems }: Survey, meta: MetaRow): Promise<readonly AttentionNote[]> {
    const wanted = foldSteps(await this.#subscribed(problems, meta, 'attention'));
    const fresh = wanted.filter(({ job, kind, taken }) => taken === undefined && !job.notified?.includes(kind));
    return this.#describe(fresh.slice(0, NOTES_MAX));
  }

  async #newIncidents({ problems }: Survey, meta: MetaRow): Promise<readonly AttentionNote[]> {
    const { reader, clock } = this.#options;
    const nowMs = clock.monotonic();
    const unsent = problems.filter(
      ({ job, kind, taken, isHarmless }) => (job.incidents?.[kind] ?? taken) === undefined && !isHarmless,
    );
    this.#foundMs = new Map(unsent.map(holdKeyOf).map((key) => [key, this.#foundMs.get(key) ?? nowMs]));
    const lasting = unsent.filter((one) => nowMs - (this.#foundMs.get(holdKeyOf(one)) ?? nowMs) >= holdMsOf(one));
    const silent = problems
      .filter(({ job, kind, isHarmless }) => job.incidents?.[kind] === 'announced' && !isHarmless)
      .map(({ job: { uid }, kind }): AttentionNote => ({ uid, kind, text: null, incident: 'confirmed' }));
    const fresh: JobProblem[] = [];
    for (const problem of await this.#subscribed(lasting, meta, 'problem', (one) => startsIncident(reader, one))) {
      const covered = await coveredByStep(reader, meta, problem);
      if (covered !== undefined) silent.push(covered);
      else if (fresh.push(problem) === ROUND_NOTES_MAX) break;
    }
    const sent = (await this.#describe(fresh)).map((note): AttentionNote => ({ ...note, incident: 'open' }));
    return [...sent, ...silent];
  }

  async #forNewReceivers({ problems }: Survey, meta: MetaRow): Promise<readonly AttentionNote[]> {
    const owed = this.#newReceivers.update(meta.wishes ?? [], problems);
    if (owed.length === 0) return [];
    return (await this.#describe(owed.slice(0, ROUND_NOTES_MAX))).map((note) => this.#newReceivers.address(note));
  }

  async #subscribed(
    problems: readonly JobProblem[],
    meta: MetaRow,
    event: 'attention' | 'problem',
    isWanted: (problem: JobProblem) => boolean = () => true,
  ): Promise<readonly JobProblem[]> {
    const hasRule = meta.wishes?.some(({ happenings }) => happenings.includes(event)) === true;
    const wanted: JobProblem[] = [];
    // Subscribers of these events rely on a pause to silence a backlog.
    const candidates = problems.filter(({ job, kind }) => kind !== 'paused-backlog' && (hasRule || job.wantsAttention));
    for (const [at, problem] of candidates.entries()) {
      if (at % JOBS_PER_TURN === JOBS_PER_TURN - 1) await pause();
      const job = jobRow(this.#options.reader, problem.job.uid)?.job;
      if (job !== undefined && hasSubscribers({ meta }, job, event) && isWanted(problem)) wanted.push(problem);
    }
    return wanted;
  }

  async #describe(problems: readonly JobProblem[]): Promise<readonly AttentionNote[]> {
    // A workflow's steps may belong to other teams than its subscribers, so none is named.
    const described = await this.#options.backend.attention.describe(problems, { fits: () => false });
    return described.map(({ job: { uid }, kind, summary, cause, run, workflow }) => {
      const detail = kind === 'failed-workflow' ? `carillon workflow show ${workflow}` : cause;
      return { uid, kind, text: detail === '' ? summary : `${summary} (${detail})`, ...(run !== undefined && { run }) };
    });
  }

  #ended({ problems, watched }: Survey, meta: MetaRow): readonly AttentionNote[] {
    const { reader, clock } = this.#options;
    const nowMs = clock.monotonic();
    const isTracked = (job: JobEntry): boolean => (job.notified ?? job.acknowledged ?? job.incidents) !== undefined;
    const listed = new Map(
      problems.filter(({ job }) => isTracked(job)).map((one) => [`${one.job.uid} ${one.kind}`, one]),
    );
    const goneMs = new Map<string, number>();
    const staysGone = (key: string): boolean => {
      const sinceMs = this.#goneMs.get(key) ?? nowMs;
      goneMs.set(key, sinceMs);
      return nowMs - sinceMs >= QUIET_MS;
    };
    const notes: AttentionNote[] = [];
    for (const job of watched.filter(isTracked)) {
      const { uid, notified = [], acknowledged = [], incidents = {} } = job;
      for (const kind of new Set([...notified, ...acknowledged]))
        if (!listed.has(`${uid} ${kind}`) && staysGone(`${uid} ${kind}`)) notes.push({ uid, kind, text: null });
      for (const kind of ATTENTION_KINDS.filter((one) => one in incidents)) {
        const problem = listed.get(`${uid} ${kind}`);
        if ((problem === undefined || problem.isHarmless) && staysGone(`${uid} ${kind} incident`))
          notes.push(endOfIncident(reader, meta, job, kind));
      }
    }
    this.#goneMs = goneMs;
    return notes;
  }
}
