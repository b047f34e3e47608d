/** Refuses a run's own command if the default `pipefail` or `errexit` could make it skip commands unnoticed. */
import { isBlank } from '../../jobs/defaults.ts';
import type { Job } from '../../jobs/job.ts';
import { pipefailRefusal, SUCCESS_CODES_REFUSAL } from '../../jobs/options/shell-defaults.ts';
import type { RunOverrides } from '../../jobs/run.ts';
import { invalid } from '../problem.ts';

/** A run has neither field, so the command itself must make the choice. */
export async function checkOwnCommand(job: Job, { executorConfig }: RunOverrides): Promise<void> {
  const { name } = job;
  const hasCodes = !isBlank(job.executorConfig?.['success_exit_codes']);
  if (hasCodes && executorConfig?.['errexit'] === 'true' && !/^\s*set [+-]e/.test(String(executorConfig['command']))) {
    const allowed =
      'a command that begins with set -e (any failed command ends it) or set +e (only the last one counts)';
    throw invalid(`the run of job ${name}`, [{ ...SUCCESS_CODES_REFUSAL, allowed }]);
  }
  if (executorConfig?.['pipefail'] !== 'true') return;
  const refusal = await pipefailRefusal(executorConfig['command'], 'true');
  if (refusal === undefined) return;
  const allowed =
    'a command that begins with set -o pipefail (any command can fail a pipeline) or set +o pipefail (only the last one)';
  throw invalid(`the run of job ${name}`, [{ ...refusal, allowed }]);
}
