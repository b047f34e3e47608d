/** The Dkron behaviours that imported jobs do not reproduce. Many jobs share them, so each gets one note. */

import type { Note } from '../../jobs/import/import.ts';
import { withPreviousMeaning } from '../../jobs/kept-values.ts';
import { parseGoBool } from '../../jobs/options/option-reader.ts';
import type { JsonMap } from '../../jobs/values/field-types.ts';
import { type Fields, fieldsIn } from './manifests.ts';

interface Difference {
  /** `options` is the job's `executor_config`. */
  readonly affects: (job: Fields, options: Fields) => boolean;
  readonly text: string;
}

const DIFFERENCES: readonly Difference[] = [
  {
    affects: ({ executor }, { expectCode }) => executor === 'http' && !expectCode,
    text: 'only a 2xx status is a success, but Dkron accepts any: list other good statuses in expectCode',
  },
  {
    affects: ({ executor }, { redirectToGet }) => executor === 'http' && !redirectToGet,
    text: 'a redirect to another page fails the run, but Dkron follows it: set redirectToGet to true for that',
  },
  {
    affects: (job) => withPreviousMeaning(job as JsonMap, false)['pipefail'] === true,
    text: 'a failure inside a pipeline fails the run, but Dkron checks only the last command: set pipefail: false for that',
  },
  {
    affects: ({ schedule, parent_job: parent, catch_up: catchUp }) =>
      !parent && !catchUp && /^(?!@manually|@after)./i.test(String(schedule ?? '')),
    text: 'after an outage, the most recent overdue run starts late: set catch_up: none to skip it, as Dkron does',
  },
  {
    affects: (job, options) =>
      (Boolean(job['command']) || (job['executor'] === 'shell' && hasShell(options))) &&
      readsNodeVariable(job, options),
    text: "the command reads a variable that the job does not set, and Dkron passes on its node's: add it to env, or start the nodes with --inherit-env",
  },
  {
    affects: ({ executor }, { timeout }) => executor === 'shell' && Boolean(timeout),
    text: 'at its timeout, the command gets SIGTERM and a grace period: set grace: 0s to kill it at once, as Dkron does',
  },
  {
    affects: ({ executor }, options) =>
      executor === 'shell' && !hasShell(options) && hasQuotedEscape(String(options['command'])),
    text: 'Dkron drops a backslash in double quotes, but Carillon keeps it, as a shell does: check the command',
  },
  {
    affects: ({ retries, dependent_jobs: children }) =>
      Number(retries) > 0 && Array.isArray(children) && children.length > 0,
    text: 'a successful retry starts the dependent jobs, unlike in Dkron',
  },
  {
    affects: ({ executor }, { headers = '' }) => executor === 'http' && !/user-agent/i.test(JSON.stringify(headers)),
    text: "the User-Agent is no longer Dkron's Go-http-client/1.1: if the server checks it, set it in headers",
  },
  {
    affects: (job) =>
      Boolean(job['owner_email']) && !Object.values(fieldsIn(job, 'tags')).some((tag) => String(tag).endsWith(':1')),
    text: 'the owner gets one email for a run on several nodes, but one per node from Dkron',
  },
];

const NAMES_MAX = 5;

export function differenceNotes(jobs: readonly Fields[]): readonly Note[] {
  return DIFFERENCES.flatMap(({ affects, text }) => {
    const names = jobs.filter((job) => affects(job, fieldsIn(job, 'executor_config'))).map(({ name }) => String(name));
    if (names.length <= 1) return names.map((place) => ({ place, text }));
    const shown = `${names.slice(0, NAMES_MAX).join(', ')}${names.length > NAMES_MAX ? ' and others' : ''}`;
    return [{ place: '', text: `${names.length} jobs (${shown}): ${text}` }];
  });
}

function hasShell({ shell }: Fields): boolean {
  return parseGoBool(String(shell)) === true;
}

/** Set by the node or by the shell. */
const PROVIDED = /^(?:PATH|HOME|LANG|TZ|ENV_JOB_NAME|PWD|PPID|IFS|RANDOM)$/;

function readsNodeVariable(job: Fields, options: Fields): boolean {
  const command = String(job['command'] ?? options['command']);
  const assigned = `${command} ${options['env']}`.match(/\b\w+(?==| in )/g) ?? [];
  const own = new Set([...assigned, ...Object.keys(fieldsIn(job, 'env'))]);
  const read = command.replace(/("[^"]*")|'[^']*'/g, '$1').match(/(?<=\$\{?)[A-Za-z_]\w*/g) ?? [];
  return read.some((name) => !own.has(name) && !PROVIDED.test(name));
}

/** Whether double quotes contain a backslash that a shell would keep. */
function hasQuotedEscape(command: string): boolean {
  const quoted = command.match(/'[^']*'|"(?:[^"\\]|\\.)*"/gs) ?? [];
  return quoted.some((part) => part.startsWith('"') && part.replace(/\\["\\$`]/g, '').includes('\\'));
}
