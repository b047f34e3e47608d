/** Renaming a job in its file creates a second job, and both run. Finds new jobs that look like such a copy. */
import type { PlannedJob } from '../../../api/job-schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { parentsIn } from '../../../jobs/dependencies.ts';
import { namesText } from '../common/output.ts';
import type { Document, Session } from '../common/session.ts';
import type { LoadedJob } from './job-directory.ts';
import { allJobs } from './resource-plan.ts';

type PlannedPut = { readonly found: LoadedJob; readonly planned: PlannedJob };

/** `managed` has the names of the jobs that are in the files or will be pruned. */
export async function withRenameWarnings(
  session: Session,
  puts: readonly PlannedPut[],
  managed: ReadonlySet<unknown>,
): Promise<readonly PlannedPut[]> {
  const keys = puts.map((put) => (put.planned.outcome === 'created' ? workKeyOf(withPlannedSchedule(put)) : ''));
  const copies = new Map(keys.filter((key) => key !== '').map((key): [string, Document[]] => [key, []]));
  if (copies.size === 0) return puts;
  for (const job of await visibleJobs(session)) if (!managed.has(job['name'])) copies.get(workKeyOf(job))?.push(job);
  return puts.map(({ found, planned }, at) => {
    const others = copies.get(keys[at] ?? '')?.filter((job) => mayShareNodes(job, found.document)) ?? [];
    if (others.length === 0) return { found, planned };
    const warning = `has the same command and schedule as job ${namesText(others.map(({ name }) => String(name)))}, which is not in these files, so both will run: if you renamed the job, delete the old one`;
    return { found, planned: { ...planned, warnings: [...(planned.warnings ?? []), warning] } };
  });
}

/** The server translates words and normalises durations, so only its form is comparable with stored jobs. */
function withPlannedSchedule({ found, planned }: PlannedPut): Document {
  const schedule = planned.changes?.find(({ field }) => field === 'schedule')?.after;
  return typeof schedule === 'string' ? { ...found.document, schedule } : found.document;
}

async function visibleJobs(session: Session): Promise<readonly Document[]> {
  try {
    return await allJobs(session);
  } catch (error) {
    if (error instanceof CodedError && error.code === 'forbidden') return [];
    throw error;
  }
}

/** The options that say what a job does. Others may have been filled in by the defaults. */
const TASK_OPTIONS = [
  'url',
  'body',
  'image',
  'manifest',
  'module',
  'export',
  'input',
  'subject',
  'topic',
  'queue.name',
  'message',
];

/** Returns '' for a job without a task, or one that does not start by itself. */
function workKeyOf(job: Document): string {
  const config = (job['executor_config'] ?? {}) as Document;
  const task = [job['command'] ?? config['command'], ...TASK_OPTIONS.map((option) => config[option])].map(textOf);
  const trigger = parentsIn(job).toSorted().join() || textOf(job['schedule']);
  const isIdle = job['disabled'] === true || ['', '@manually'].includes(trigger) || task.join('') === '';
  return isIdle ? '' : JSON.stringify([trigger, task]);
}

function textOf(value: unknown): string {
  return (value instanceof Object ? JSON.stringify(value) : String(value ?? '')).trim().replace(/\s+/g, ' ');
}

/** The crontabs of different machines often have the same lines. */
function mayShareNodes(one: Document, other: Document): boolean {
  const tags = new Map(Object.entries(other['tags'] ?? {}));
  return Object.entries(one['tags'] ?? {}).every(([name, value]) => String(tags.get(name) ?? value) === String(value));
}
