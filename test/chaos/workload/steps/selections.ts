/**
 * Steps that know which runs a selector must match, because they have the queue `held` to themselves. They record what
 * the lists, the count, the preview and the write report.
 */
import type { ChangedRuns } from '../../../../src/api/selection/actions/schemas.ts';
import type { BulkAction } from '../../../../src/scheduler/state/model/bulk-action.ts';
import { chance, pick } from '../../../sim/draw.ts';
import type { Target } from '../../checks/ledger.ts';
import { until } from '../../cluster/wait.ts';
import { LONG_DELAY } from '../resources.ts';
import { type Order, submit } from '../submit.ts';
import type { Team } from '../team.ts';
import { whilePaused } from './administration.ts';
import { untilFinished, untilPurged } from './repairs.ts';
import { type Steps, times } from './step.ts';

const FIELDS = ['key', 'concurrency_key', 'header'] as const;
type Field = (typeof FIELDS)[number];
/** A run, with its value for each selector field. */
type KnownRun = Record<Field | 'id' | 'tag' | 'phase', string>;

interface Selection {
  readonly query: string;
  readonly runs: readonly KnownRun[];
}

const EFFECTS = { cancel: 'cancel', now: 'promote', retry: 'retry', discard: 'discard' } as const;

export const SELECTION_STEPS: Steps = {
  'select-active': {
    checks: ['cancelled-selections'],
    run: (team) =>
      whilePaused(team, 'held', async () => {
        const runs = await create(
          team,
          times(12, () => ({})),
          (index) => index % 2 === 0,
        );
        if (runs.length > 0) await selectActive(team, runs);
      }),
  },
  'select-failed': {
    checks: ['retried-selections'],
    async run(team) {
      const runs = await create(
        team,
        times(4, () => ({ failures: 1 })),
        () => false,
      );
      if (runs.length > 0) await selectFailed(team, runs);
    },
  },
};

async function selectActive(team: Team, runs: readonly KnownRun[]): Promise<void> {
  const queue = `/v1/queues/${team.job('held')}`;
  const active = ['waiting', 'delayed'];
  const firstDelayed = (): KnownRun => runs.find(({ phase }) => phase === 'delayed') as KnownRun;
  for (const field of FIELDS) await read(team, select(team, runs, field, pick(team.random, runs), active));
  const [field, sample] = [pick(team.random, ['concurrency_key', 'header'] as const), pick(team.random, runs)];
  if (!(await act(team, 'cancel', select(team, runs, field, sample, active), 'cancelled'))) return;
  await read(team, select(team, runs, field, sample, ['cancelled']));
  team.world.coverage.add('checked', 'cancelled-selections');
  if (!(await act(team, 'now', select(team, runs, 'key', firstDelayed(), ['delayed']), 'promoted'))) return;
  await writeAndCount(team, `${queue}/run-now?key=${firstDelayed().key}`, 'promote', 'promoted', [firstDelayed()]);
  // Earlier steps may have left delayed runs, and promoted ones take a moment to leave that phase.
  let delayed: readonly (KnownRun & { readonly begins_at: string })[] = [];
  await until('the promoted runs are waiting', async () => {
    delayed = (
      await team.options.operator.read<{ items: typeof delayed }>(
        `/v1/runs?job=${team.job('held')}&phase=delayed&limit=1000`,
      )
    ).items;
    return delayed.every(({ begins_at: time }) => Date.parse(time) > Date.now() + 60_000);
  });
  if (await writeAndCount(team, `${queue}/purge?only=delayed`, 'cancel', 'runs', delayed))
    await untilPurged(team, team.job('held'));
}

async function selectFailed(team: Team, runs: readonly KnownRun[]): Promise<void> {
  const failures = `/v1/queues/${team.job('held')}/failures`;
  for (const run of runs) {
    await untilFinished(team, run.id);
    run.phase = 'failed';
  }
  // An attempt that was lost has not used up its planned failure.
  team.world.witness.endFailures(runs.map(({ tag }) => tag));
  const [first, second, third, fourth] = runs as [KnownRun, KnownRun, KnownRun, KnownRun];
  await act(team, 'discard', select(team, runs, 'key', first, ['failed']), 'failed');
  if (await act(team, 'retry', select(team, runs, 'key', second, ['failed']), 'failed'))
    team.world.coverage.add('checked', 'retried-selections');
  await writeAndCount(team, `${failures}/discard?key=${third.key}`, 'discard', 'discarded', [third]);
  await writeAndCount(team, `${failures}/retry?key=${fourth.key}`, 'retry', 'retried', [fourth]);
}

/** Each field divides the runs differently, and no other run has these values. Returns no runs unless all were accepted. */
async function create(
  team: Team,
  orders: readonly Order[],
  isDelayed: (index: number) => boolean,
): Promise<KnownRun[]> {
  const prefix = team.job(`selection-${team.nextSerial()}`);
  const options = orders.map((_, index) => ({
    key: `${prefix}-${index}`,
    concurrency_key: `${prefix}-account-${index % 3}`,
    headers: { tenant: `${prefix}-${Math.floor(index / 4)}` },
    ...(isDelayed(index) && { delay: LONG_DELAY }),
  }));
  const items = await submit(
    team,
    'held',
    'enqueue',
    options.map((own, index) => ({ ...orders[index], options: own })),
  );
  if (items.some(({ run }) => run === undefined)) return [];
  return options.map(({ headers, delay, ...keys }, index) => ({
    ...keys,
    id: items[index]?.run ?? '',
    tag: items[index]?.tag ?? '',
    header: `tenant=${headers.tenant}`,
    phase: delay === undefined ? 'waiting' : 'delayed',
  }));
}

function select(
  team: Team,
  runs: readonly KnownRun[],
  field: Field,
  sample: KnownRun,
  phases: readonly string[],
): Selection {
  const job = chance(team.random, 0.5) ? `&job=${team.job('held')}` : '';
  return {
    query: `${field}=${encodeURIComponent(sample[field])}&phase=${phases}${job}`,
    runs: runs.filter((run) => run[field] === sample[field] && phases.includes(run.phase)),
  };
}

async function read(team: Team, { query, runs }: Selection): Promise<void> {
  const reads = ['', '/find', '/count'].map(async (suffix) => {
    const path = `/v1/runs${suffix}?${query}${suffix === '/count' ? '' : '&limit=3'}`;
    const pages = await team.options.operator.pages<{ items: KnownRun[]; count: number }>(
      `GET ${path}&consistent=true`,
    );
    if (suffix === '/count') team.compare('selector', path, sum(pages.map((page) => page.count)), runs.length);
    else team.compare('selector', path, idsOf(pages.flatMap(({ items }) => items)), idsOf(runs));
  });
  await Promise.all(reads);
}

/** Returns false if a fault has left the runs in an unknown state. */
async function act(team: Team, action: BulkAction, selection: Selection, phase: string): Promise<boolean> {
  const { query, runs } = selection;
  const path = `/v1/runs/${action}?${query}&timeout=5s`;
  const preview = async (expected: readonly KnownRun[], rule: 'selector' | 'effect'): Promise<void> => {
    const pages = await team.options.operator.pages<ChangedRuns>(`POST ${path}&preview=true`);
    const shown = [sum(pages.map(({ matched }) => matched)), idsOf(pages.flatMap(({ sample }) => sample))];
    team.compare(rule, `the preview of ${path}`, shown, [expected.length, idsOf(expected)]);
  };
  await Promise.all([read(team, selection), preview(runs, 'selector')]);
  if (!(await writeAndCount(team, path, EFFECTS[action], 'changed', runs))) return false;
  if (action !== 'now') await preview([], 'effect');
  for (const run of runs) run.phase = phase;
  return true;
}

/** Sends a write whose response has the number of runs in `field`. Returns whether it was completed. */
async function writeAndCount(
  team: Team,
  path: string,
  effect: Target['effect'],
  field: string,
  runs: readonly KnownRun[],
): Promise<boolean> {
  const targets = runs.map(({ id }) => ({ effect, job: team.job('held'), run: id }));
  const { outcome, isCertain, body } = await team.send<Record<string, unknown>>(
    team.options.operator,
    `POST ${path}`,
    targets,
  );
  if (outcome !== 'accepted' || body['next'] || body['problem']) return false;
  // A repeated request counts only what was left to do.
  if (isCertain) team.compare('count', `\`${field}\` of ${path}`, body[field], runs.length);
  return true;
}

function idsOf(runs: readonly { readonly id: string }[]): string[] {
  return runs.map(({ id }) => id).sort();
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
