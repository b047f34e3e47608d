/** Reads the resources of a team that change only on request, and finds the differences between two reads. */
import type { Change, Resource } from '../checks/ledger.ts';
import type { Api } from './api.ts';

export interface Snapshot {
  readonly startMs: number;
  readonly resources: ReadonlyMap<string, Resource>;
  /** The failures that retention has dropped, by job. */
  readonly dropped: ReadonlyMap<string, number>;
}

interface Page<Entry> {
  readonly items: readonly (Entry & { readonly key?: string })[];
  readonly next: string | null;
  readonly dropped: number;
}

/** The delay of runs that wait until an operator starts them. */
export const LONG_DELAY = '30d';
const WEEK_MS = 7 * 86_400_000;
const JOB_FIELDS = [
  'schedule',
  'displayname',
  'disabled',
  'executor_config',
  'retries',
  'max_backlog',
  'nats_subjects',
  'tags',
];

/** Schedules are read from the first queue only. */
export async function readSnapshot(api: Api, queues: readonly string[]): Promise<Snapshot> {
  const startMs = performance.now();
  const resources = new Map<string, Resource>();
  const dropped = new Map<string, number>();
  const add = (resource: Omit<Resource, 'value'>, key: string | undefined, value: unknown): void => {
    const name = `${resource.kind} ${resource.job}/${resource.run ?? key ?? ''}`;
    resources.set(name, { ...resource, ...(key !== undefined && { key }), value: JSON.stringify(value) });
  };
  const readJobs = async (): Promise<void> => {
    for (const job of await api.read<Record<string, unknown>[]>('/v1/jobs'))
      add({ kind: 'job', job: String(job['name']) }, undefined, [
        Boolean(job['paused']),
        ...JOB_FIELDS.map((field) => job[field]),
      ]);
  };
  const readDelayed = async (): Promise<void> => {
    for (let cursor: string | null = ''; cursor !== null;) {
      const page: Page<{ id: string; job: string; begins_at?: string }> = await api.read(
        `/v1/runs?state=delayed&limit=1000&cursor=${encodeURIComponent(cursor)}`,
      );
      for (const { id, job, key, begins_at: time = '' } of page.items)
        if (Date.parse(time) > Date.now() + WEEK_MS) add({ kind: 'delayed', job, run: id }, key, time);
      cursor = page.next;
    }
  };
  const readFailures = async (job: string): Promise<void> => {
    const page = await api.read<Page<{ run: string; failed_at: string }>>(`/v1/queues/${job}/failures?limit=1000`);
    for (const { run, key, failed_at: time } of page.items) add({ kind: 'failure', job, run }, key, time);
    dropped.set(job, page.dropped);
  };
  const readSchedules = async (job: string): Promise<void> => {
    const page = await api.read<Page<{ schedule: string }>>(`/v1/queues/${job}/schedules`);
    for (const { key, schedule } of page.items) add({ kind: 'schedule', job }, key, schedule);
  };
  await Promise.all([readJobs(), readDelayed(), ...queues.map(readFailures), ...queues.slice(0, 1).map(readSchedules)]);
  return { startMs, resources, dropped };
}

/** Omits new runs, which are checked as items, and the failures of a job that reports having dropped some. */
export function* changesBetween(before: Snapshot, after: Snapshot): Iterable<Change> {
  for (const [name, resource] of new Map([...after.resources, ...before.resources])) {
    const [from, to] = [before, after].map(({ resources }) => resources.get(name)?.value);
    if (from === to || (from === undefined && resource.run !== undefined)) continue;
    if (resource.kind === 'failure' && before.dropped.get(resource.job) !== after.dropped.get(resource.job)) continue;
    const description = `${name} ${to === undefined ? 'disappeared' : `changed from ${from} to ${to}`}`;
    yield { resource, description, fromMs: before.startMs, toMs: performance.now() };
  }
}
