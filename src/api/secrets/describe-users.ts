/** Lists the jobs that use a secret, for a warning or a table. */
import type { Secret } from './schemas.ts';

export function describeUsers({ count, jobs }: NonNullable<Secret['used_by']>): string {
  return `${jobs.join(', ')}${count > jobs.length ? ` and ${count - jobs.length} more` : ''}`;
}
