/** Sends the runs of a single-job restore in steps, after those that the cluster already has. */
import { randomUUID } from 'node:crypto';
import type { JobRestoreStep, RunsStep } from '../../../api/backup/job-restore-step.ts';
import { STEP_BYTES } from '../../../backup/restorable.ts';
import { CodedError } from '../../../base/errors.ts';
import type { AnswerOf } from '../../../client/typed-call.ts';
import { RESTORED_RUNS_MAX, type RestoredRun } from '../../../scheduler/state/model/job-restore.ts';
import type { JobRow } from '../../../scheduler/state/model/rows.ts';
import { answerOf, type Session } from '../common/session.ts';

export type RestoreProgress = AnswerOf<'job-restores'>['items'][number];
type PayloadReader = (id: string) => readonly string[];
type SharedFields = Omit<RunsStep, 'position' | 'runs'>;

const PROGRESS_EVERY = 10_000;

export class RunSender {
  readonly #session: Session;
  readonly #partsOf: PayloadReader;
  readonly #row: JobRow;
  readonly #fields: SharedFields;
  /** How many runs the cluster has. */
  #stored = 0;

  constructor(session: Session, partsOf: PayloadReader, row: JobRow, fields: SharedFields) {
    this.#session = session;
    this.#partsOf = partsOf;
    this.#row = row;
    this.#fields = fields;
  }

  async send(step: Partial<RunsStep>): Promise<RestoreProgress> {
    const { items } = await this.#ask({ restore: { ...this.#fields, position: this.#stored, runs: [], ...step } });
    const progress = items.find(({ source }) => source === this.#fields.source);
    if (progress === undefined)
      throw new CodedError('conflict', `job ${this.#row.job.name} was deleted during its restore`);
    this.#stored = progress.runs;
    return progress;
  }

  /** With `reusesPayloads`, a large payload is uploaded only if the cluster no longer has it. */
  async sendRuns(all: AsyncIterable<RestoredRun>, reusesPayloads = false): Promise<void> {
    const skipped = this.#stored;
    const batch: RestoredRun[] = [];
    let [position, read, bytes] = [skipped, 0, 0];
    const flush = async (): Promise<void> => {
      const runs = batch.splice(0);
      if (runs.length > 0) await this.send({ position, runs });
      position += runs.length;
      bytes = 0;
    };
    for await (const run of all) {
      read += 1;
      if (read <= skipped) continue;
      const size = Buffer.byteLength(JSON.stringify(run));
      const isAlone = run.change?.storedPayload !== undefined;
      if (isAlone || bytes + size > STEP_BYTES) await flush();
      bytes += size;
      if (isAlone && reusesPayloads && (await this.#sendWithoutUpload(run, position)))
        [position, bytes] = [position + 1, 0];
      else if (batch.push(await this.#withUpload(run)) === RESTORED_RUNS_MAX || isAlone) await flush();
      if (read % PROGRESS_EVERY === 0) this.#session.note(`${read} runs so far`);
    }
    await flush();
  }

  async #sendWithoutUpload(run: RestoredRun, position: number): Promise<boolean> {
    try {
      await this.send({ position, runs: [{ ...run, reusesPayload: true }] });
      return true;
    } catch (error) {
      if (error instanceof CodedError && error.code === 'not-found') return false;
      throw error;
    }
  }

  /** Stages a large payload, whose last part travels with the run. A failure's payload may have been evicted. */
  async #withUpload(run: RestoredRun): Promise<RestoredRun> {
    const stored = run.change?.storedPayload;
    if (stored === undefined || run.isSettled) return run;
    const parts = [...this.#partsOf(stored.id)];
    const [id, last] = [randomUUID(), parts.pop()];
    if (last === undefined) return run;
    for (const [index, data] of parts.entries()) await this.#ask({ part: { id, index, data } });
    return {
      ...run,
      change: { ...run.change, storedPayload: { ...stored, id, upload: { staged: parts.length, last } } },
    };
  }

  async #ask(step: JobRestoreStep): Promise<AnswerOf<'job-restore'>> {
    return answerOf(
      await this.#session.ask({ operation: 'job-restore', name: this.#row.job.name, body: JSON.stringify(step) }),
    );
  }
}
