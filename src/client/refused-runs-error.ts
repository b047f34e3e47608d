import { CodedError, type ErrorCode } from '../base/errors.ts';
import { describeRefusals, type RunProblem } from '../jobs/runs/describe-refusals.ts';
import type { AnswerOf } from './typed-call.ts';

/** Some runs of a batch were refused. The others were accepted and will run. `code` is that of the first refusal. */
export class RefusedRunsError extends CodedError {
  readonly batch: string;
  /** In request order: the ID of each accepted run, or null for a refused one. */
  readonly ids: readonly (string | null)[];
  /** `index` is the run's position in the request. */
  readonly refused: readonly ({ readonly index: number } & RunProblem)[];

  constructor({ batch, runs }: Pick<AnswerOf<'run-many'>, 'batch' | 'runs'>) {
    const refused = runs.flatMap(({ id, problem }, index) =>
      id === undefined ? [{ ...(problem as RunProblem), index }] : [],
    );
    super((refused[0]?.code ?? 'invalid') as ErrorCode, describeRefusals(refused, runs.length));
    this.name = 'RefusedRunsError';
    this.batch = batch;
    this.ids = runs.map(({ id }) => id ?? null);
    this.refused = refused;
  }
}
