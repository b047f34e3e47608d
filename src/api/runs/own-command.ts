/** Checks the overrides that choose what a run executes, and where. */
import { isBlank } from '../../jobs/defaults.ts';
import type { Job } from '../../jobs/job.ts';
import type { RunOverrides } from '../../jobs/run.ts';
import { errexitRefusal, pipefailRefusal } from '../../jobs/shell-refusals.ts';
import { invalid } from '../problem.ts';
import type { ApiContext } from '../request.ts';

/** Returns the overrides to store. Call it before `storePayload`, so that a refusal changes nothing. */
export async function admitOwnCommand(context: ApiContext, job: Job, overrides: RunOverrides): Promise<RunOverrides> {
  await checkOwnCommand(job, overrides);
  return context.admitOverrides?.(job, overrides) ?? overrides;
}

const CHOICES = {
  errexit: 'a command that begins with set -e (any failed command ends it) or set +e (only the last one counts)',
  pipefail:
    'a command that begins with set -o pipefail (any command can fail a pipeline) or set +o pipefail (only the last one)',
} as const;

/**
 * Refuses a command if the default `pipefail` or `errexit` could make it skip commands unnoticed. A run has neither
 * field, so the command itself must make the choice.
 */
async function checkOwnCommand(job: Job, { executorConfig: own }: RunOverrides): Promise<void> {
  const hasCodes = !isBlank(job.executorConfig?.['success_exit_codes']);
  const ofScript = own?.['errexit'] === 'true' && (await errexitRefusal(String(own['command']), hasCodes));
  if (ofScript) throw invalid(`the run of job ${job.name}`, [{ ...ofScript, allowed: CHOICES.errexit }]);
  const ofPipeline = own?.['pipefail'] === 'true' && (await pipefailRefusal(own['command'], 'true'));
  if (ofPipeline) throw invalid(`the run of job ${job.name}`, [{ ...ofPipeline, allowed: CHOICES.pipefail }]);
}
