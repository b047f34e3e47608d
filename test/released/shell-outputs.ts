/** Tells from the attempts of a job in `job-files.ts` which of its commands ran. */
import type { ApiClient } from '../helpers/fires.ts';

export interface Attempt {
  readonly node_name: string;
  readonly outcome: string;
  readonly output: string;
}

/** Runs a job, and returns its attempts. A node may refuse an attempt, which another node then gets. */
export async function runAttempts(api: ApiClient, job: string): Promise<readonly Attempt[]> {
  const { body } = await api.call('POST', `/v1/jobs/${job}`, { timeoutMs: 60_000 });
  return (body['run'] as { readonly executions: readonly Attempt[] }).executions.filter(
    ({ outcome }) => outcome !== 'refused',
  );
}

/** Omits the line that Carillon adds to a failed attempt, because an upgrade may correct the verdict. */
export function printedBy(output: string): string {
  return output.replace(/^exit status \d+.*\n/m, '');
}
