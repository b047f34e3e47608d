/**
 * How the upgrade to feature level 18 changes the responses about an earlier release's data. Every other difference fails the tests.
 * `level-17-data.test.ts` checks that these changes keep each job's nodes and commands.
 */
import { isDeepStrictEqual } from 'node:util';
import { type DevNode, until } from '../helpers/dev-node.ts';

type Item = Readonly<Record<string, unknown>>;

const RUN_ONCE = { missing: 'next', repeated: 'once' };
/** By queue and key: the next time of each schedule that had ignored its queue's calendar, and was due on a closed day. */
const OPEN_DAYS: Readonly<Record<string, string>> = {
  'digest plain': '2080-01-01T23:00:00Z',
  'old-digest customer-1': '2080-01-07T23:00:00Z',
};

/** Only the leader logs the end of the migration. */
export async function untilMigrated(servers: readonly DevNode[]): Promise<void> {
  const hasEnded = (server: DevNode): boolean => server.log().includes('are migrated to the current defaults');
  await until('the stored jobs are migrated', async () => servers.some(hasEnded) || undefined, 60_000);
}

/** The fields of a recorded job that the migration may have set to their current values. */
export function migratedFields(released: Item, current: Item): readonly string[] {
  const migrated: Item = {
    defaults: 2027,
    targets: released['targets'] ?? 'all',
    pipefail: true,
    clock_change: { ...RUN_ONCE, ...(released['clock_change'] as Item | null) },
  };
  const fields = Object.keys(migrated).filter((field) => isDeepStrictEqual(current[field], migrated[field]));
  return ['modified_index', ...(released['defaults'] === 2027 ? [] : fields)];
}

/** Such a job is planned again, which records the times that it has skipped since, for example in a pause. */
export function hasNewDstRule(released: Item, current: Item): boolean {
  return !isDeepStrictEqual(released['clock_change'] ?? null, current['clock_change'] ?? null);
}

/** New jobs run on one node, unless an operator has set `default-targets`. */
export function migratedSettings(released: Item): Item {
  const isImplied = released['default_targets'] === 'all' && released['default_targets_explicit'] !== true;
  return { ...released, ...(isImplied && { default_targets: 1 }), defaults: 2027 };
}

/** The list of a job's changes omits its set of defaults. */
export function migratedChanges(entry: Item): Item {
  const { changes, operation } = entry;
  if (!Array.isArray(changes) || operation === 'settings-set') return entry;
  return { ...entry, changes: changes.filter(({ field }) => field !== 'defaults') };
}

/** Returns what to expect in place of the recorded response to `path`. */
export function migratedResponse(path: string, released: unknown, current: unknown): unknown {
  if (path === '/v1/settings') return migratedSettings(released as Item);
  if (path === '/v1/jobs')
    return (released as readonly Item[]).map((job, index) => {
      const fields = migratedFields(job, (current as readonly Item[])[index] ?? {});
      return Object.fromEntries(Object.entries(job).filter(([field]) => !fields.includes(field)));
    });
  const [, queue] = /^\/v1\/queues\/([^/]+)\/schedules(?:\?|$)/.exec(path) ?? [];
  if (queue === undefined) return released;
  const { items, ...page } = released as { readonly items: readonly Item[] };
  return { ...page, items: items.map((schedule) => migratedSchedule(queue, schedule)) };
}

/** A schedule of the old defaults starts to inherit, and stays in its time zone. */
function migratedSchedule(queue: string, released: Item): Item {
  if ('inherit' in released) return released;
  const { timezone: zone, ...schedule } = released;
  const next = OPEN_DAYS[`${queue} ${released['key']}`];
  return { ...schedule, inherit: true, zone, ...(next && { next }) };
}
