import { isJobName } from '../../jobs/ids.ts';
import { NameAllocator, slug } from '../../jobs/import/job-names.ts';

/** Maps another scheduler's job names to valid ones: `Backup DB` becomes `backup-db`. */
export function namesFor(others: readonly string[]): ReadonlyMap<string, string> {
  const names = new NameAllocator(others.filter(isJobName));
  const nameOf = (own: string) => {
    const name = slug(own, OTHER_CHARACTERS_MAX);
    return isJobName(own) || name === '' ? own : names.take(name);
  };
  return new Map(others.map((own) => [own, nameOf(own)]));
}

/** Length limit for a name from another scheduler. A job name has at most 255 bytes, and a character can take three. */
const OTHER_CHARACTERS_MAX = 80;
