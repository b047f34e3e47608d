/** Finds options by their label, their name in job files, their description, or another scheduler's word for them. */
import type { Option } from './options.ts';

/** In the order in which an empty search offers them. */
const KEYWORDS: Readonly<Record<string, string>> = {
  env: 'secrets password token',
  description: 'notes comments runbook documentation instructions',
  tags: 'nodes servers hosts machines where',
  targets: 'nodes every all',
  concurrency: 'overlapping parallel singleton',
  calendars: 'holidays business days',
  must_succeed_by: 'deadline sla',
  'retry.delay': 'backoff',
  keep_runs: 'history retention',
  'executor_config.cwd': 'folder',
  after: 'dependency dependencies chain dag',
  blackout: 'maintenance window freeze',
  catch_up: 'misfire missed',
  starts_at: 'start date begin date first day not before',
  expires_at: 'end date until stop date last day expiry expiration',
  'notify.to': 'alerts email slack notifications',
  timeout: 'time limit maximum duration kill',
  retries: 'try again attempts',
  disabled: 'turn off switch off inactive',
  jitter: 'random delay spread',
  metadata: 'category group team',
  'clock_change.missing': 'dst',
  'clock_change.repeated': 'dst',
};

const POPULAR = Object.keys(KEYWORDS);

/** Returns the best matches first. */
export function searchOptions(options: readonly Option[], search: string): readonly Option[] {
  const wanted = search.trim().toLowerCase();
  const rankOf = ({ label, path, description }: Option): number => {
    if (wanted === label.toLowerCase() || wanted === path) return 0;
    const names = `${label} ${path} ${KEYWORDS[path] ?? ''}`;
    return matches(names, wanted) ? 1 : matches(`${names} ${description}`, wanted) ? 2 : -1;
  };
  return options
    .filter((option) => rankOf(option) >= 0)
    .sort((left, right) => rankOf(left) - rankOf(right) || popularityOf(left) - popularityOf(right));
}

function matches(text: string, wanted: string): boolean {
  return wanted.split(/\s+/).every((word) => text.toLowerCase().includes(word));
}

/** Job fields come before the executor options that duplicate them. */
function popularityOf({ path, executorKey }: Option): number {
  return POPULAR.includes(path) ? POPULAR.indexOf(path) : POPULAR.length + (executorKey === undefined ? 0 : 1);
}
