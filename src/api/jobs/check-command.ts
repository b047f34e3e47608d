/** Runs the shell checks for a job that is being saved, and loads their parser on first use. */
import { pauseOn } from '../../base/clock.ts';
import type { Job } from '../../jobs/job.ts';
import { textToCheck } from '../../jobs/options/shell-syntax.ts';
import type { ApiContext, ApiRequest } from '../request.ts';

/** A list of long commands yields to other requests after this much text. */
const CHARACTERS_PER_TURN = 8_000;
const checkedCharacters = new WeakMap<ApiRequest, number>();
/** Kept, because each `import()` resolves the path again. */
let checks: typeof import('../../jobs/shell/advice.ts') | undefined;

export async function checkCommand({ clock }: ApiContext, request: ApiRequest, job: Job): Promise<string | undefined> {
  const { length } = textToCheck(job);
  if (length === 0) return undefined;
  checks ??= await import('../../jobs/shell/advice.ts');
  const before = checkedCharacters.get(request) ?? 0;
  const yields = before >= CHARACTERS_PER_TURN;
  checkedCharacters.set(request, yields ? length : before + length);
  if (yields) await pauseOn(clock, 0);
  return checks.commandWarning(job);
}
