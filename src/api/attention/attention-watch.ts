/**
 * Applies the rule in the background: on every server for its health report, and on the leader for notifications
 * and acknowledgements.
 */
import type { Timer } from '../../base/clock.ts';
import { pause } from '../../base/system-clock.ts';
import { jobRow } from '../../scheduler/state/core/apply-context.ts';
import { hasFeature } from '../../scheduler/state/model/feature-level.ts';
import type { AttentionNote } from '../../scheduler/state/model/notification-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../scheduler/state/model/rows.ts';
import { hasSubscribers } from '../../scheduler/state/notifications/subscribers.ts';
import type { ApiContext } from '../request.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { AttentionReader, Survey } from './attention-reader.ts';
import { foldSteps, type JobProblem } from './select.ts';

interface WatchOptions extends Pick<ApiContext, 'clock' | 'makeRequestId'> {
  readonly backend: Pick<ApiContext['backend'], 'isLeading' | 'submit'> & { readonly attention: AttentionReader };
  readonly reader: DiskReader;
}

/** A round refreshes the job index, so the interval grows with the number of jobs. */
const INTERVAL_MS = { min: 5_000, perJob: 5, max: 60_000 };
/** A problem that returns within this time continues its episode. A new leader starts the time again. */
const QUIET_MS = 300_000;
/** Further notes wait for the next round. */
export const NOTES_MAX = 100;
const JOBS_PER_TURN = 200;

export class AttentionWatch {
  readonly #options: WatchOptions;
  /** When each notified or acknowledged problem was first found to be gone. */
  #goneMs = new Map<string, number>();
  #intervalMs = INTERVAL_MS.min;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(options: WatchOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#isStopped) return;
    // The next round repeats whatever has failed.
    const next = (): void => this.start();
    this.#timer = this.#options.clock.after(
      this.#intervalMs,
      () => void this.round().then(next, next),
      INTERVAL_MS.min / 10,
    );
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async round(): Promise<void> {
    const { backend, reader, makeRequestId } = this.#options;
    const survey = await backend.attention.survey();
    this.#intervalMs = Math.min(INTERVAL_MS.max, Math.max(INTERVAL_MS.min, survey.jobCount * INTERVAL_MS.perJob));
    const meta = reader.get(keys.meta);
    if (!backend.isLeading() || meta === undefined || !hasFeature({ meta }, 'attention-notifications'))
      return this.#goneMs.clear();
    const notes = [...(await this.#begun(survey, meta)), ...this.#ended(survey)].slice(0, NOTES_MAX);
    if (notes.length > 0)
      await backend.submit({ requestId: makeRequestId(), bodyHash: '', intent: { type: 'note-attention', notes } });
  }

  async #begun({ problems }: Survey, meta: MetaRow): Promise<readonly AttentionNote[]> {
    const { backend, reader } = this.#options;
    const hasRule = meta.wishes?.some(({ happenings }) => happenings.includes('attention')) === true;
    const wanted: JobProblem[] = [];
    for (const [at, problem] of problems.filter(({ job }) => hasRule || job.wantsAttention).entries()) {
      if (at % JOBS_PER_TURN === JOBS_PER_TURN - 1) await pause();
      const job = jobRow(reader, problem.job.uid)?.job;
      if (job !== undefined && hasSubscribers({ meta }, job, 'attention')) wanted.push(problem);
    }
    const fresh = foldSteps(wanted).filter(
      ({ job, kind, taken }) => taken === undefined && !job.notified?.includes(kind),
    );
    // A workflow's steps may belong to other teams than its subscribers, so none is named.
    const described = await backend.attention.describe(fresh.slice(0, NOTES_MAX), { fits: () => false });
    return described.map(({ job: { uid }, kind, summary, cause, run, workflow }) => {
      const detail = kind === 'failed-workflow' ? `carillon workflow show ${workflow}` : cause;
      return { uid, kind, text: detail === '' ? summary : `${summary} (${detail})`, ...(run !== undefined && { run }) };
    });
  }

  #ended({ problems, watched }: Survey): readonly AttentionNote[] {
    const nowMs = this.#options.clock.monotonic();
    const present = new Set(
      problems.filter(({ job }) => job.notified ?? job.acknowledged).map(({ job, kind }) => `${job.uid} ${kind}`),
    );
    const goneMs = new Map<string, number>();
    const notes: AttentionNote[] = [];
    for (const { uid, notified = [], acknowledged = [] } of watched)
      for (const kind of new Set([...notified, ...acknowledged])) {
        const key = `${uid} ${kind}`;
        if (present.has(key)) continue;
        const sinceMs = this.#goneMs.get(key) ?? nowMs;
        goneMs.set(key, sinceMs);
        if (nowMs - sinceMs >= QUIET_MS) notes.push({ uid, kind, text: null });
      }
    this.#goneMs = goneMs;
    return notes;
  }
}
