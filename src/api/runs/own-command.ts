/** Refuses a run's own command if the default `pipefail` could change a branch in it. */
import type { Job } from '../../jobs/job.ts';
import { pipefailRefusal } from '../../jobs/options/shell-defaults.ts';
import type { RunOverrides } from '../../jobs/run.ts';
import { invalid } from '../problem.ts';

/** A run has no field `pipefail`, so the command itself must make the choice. */
export async function checkOwnCommand({ name }: Job, { executorConfig }: RunOverrides): Promise<void> {
  if (executorConfig?.['pipefail'] !== 'true') return;
  const refusal = await pipefailRefusal(executorConfig['command'], 'true');
  if (refusal === undefined) return;
  const allowed =
    'a command that begins with set -o pipefail (any command can fail a pipeline) or set +o pipefail (only the last one)';
  throw invalid(`the run of job ${name}`, [{ ...refusal, allowed }]);
}
