/** For any selector on resting queues, all operations select the same runs as a model does. */
import assert from 'node:assert/strict';
import type { SearchPage } from '../../../src/api/search/schemas.ts';
import type { FoundRuns } from '../../../src/api/selection/schemas.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { pick, SEED } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';
import { ERRORS, type Fields, fillQueues, type ModelRun, type Queues, startQueues } from './resting-queues.ts';

interface Case {
  readonly fields: Fields;
  readonly token: string;
  readonly expected: readonly ModelRun[];
}

type Condition = readonly [field: string, value: string | undefined, holds: (run: ModelRun) => boolean];

interface ActionPage {
  readonly matched: number;
  readonly changed: number;
  readonly sample: FoundRuns['items'];
}

interface Action {
  readonly phases: readonly string[];
  readonly hasChanged: (run: FoundRuns['items'][number], before: ModelRun) => boolean;
}

const ACTIVE = ['delayed', 'waiting', 'running', 'retrying'];
const ACTIONS: Readonly<Record<string, Action>> = {
  cancel: { phases: ACTIVE, hasChanged: ({ phase }) => phase === 'cancelled' },
  retry: { phases: ['failed'], hasChanged: ({ retried_as }) => retried_as !== undefined },
  now: { phases: ['delayed', 'retrying'], hasChanged: ({ phase }, { values }) => phase !== values['phase'] },
  discard: { phases: ['failed'], hasChanged: ({ discarded }) => discarded === true },
};
const CASES = 25;

for (const [index, [name, { phases, hasChanged }]] of Object.entries(ACTIONS).entries())
  test(`for any selector and token, the lists, the count, the preview and '${name}' agree with a model`, {
    slow: true,
  }, async () => {
    const random = seededRandom(SEED * 4 + index);
    const { queues, model, admin, errors, drawCase } = await setup(random);
    const cases = Array.from({ length: CASES }, drawCase);
    const affected = ({ expected }: Case) =>
      idsOf(expected.filter(({ values }) => phases.includes(values['phase'] ?? '')));
    const act = ({ fields, token }: Case, more: Fields) =>
      queues.follow<ActionPage>('POST', `/v1/runs/${name}`, { ...fields, ...more }, token);

    for (const one of cases) {
      await checkLists(queues, one);
      await checkCount(queues, one, pick(random, Object.keys(pick(random, model).values)), errors);
      const preview = await act(one, { preview: 'true' });
      const [ids, sample] = [affected(one), idsOf(preview.flatMap((page) => page.sample))];
      assert.equal(sum(preview, 'matched'), ids.length, JSON.stringify(one.fields));
      assert.deepEqual([sample.length, sample.filter((id) => !ids.includes(id))], [Math.min(ids.length, 10), []]);
    }
    const chosen = cases.find((one) => affected(one).length > 1) ?? assert.fail('no case affects several runs');
    const pages = await act(chosen, {});
    await queues.cluster.runFor(2_000);

    const after = new Map((await queues.find({}, admin)).map((run) => [run.id, run]));
    const changed = model.filter((before) => {
      const run = after.get(before.id);
      // The short history of `sms` drops a run once it is neither active nor a kept failure.
      return run === undefined || hasChanged(run, before);
    });
    assert.deepEqual(idsOf(changed), affected(chosen), JSON.stringify(chosen.fields));
    assert.deepEqual([sum(pages, 'matched'), sum(pages, 'changed')], [changed.length, changed.length]);
  });

async function setup(random: Random) {
  const queues = await startQueues();
  const { model, betweenMs } = await fillQueues(queues, random);
  const groups = (await queues.count({ by: 'group' })).flatMap((page) => page.groups);
  const errors = new Map(
    ERRORS.map((error) => [error, String(groups.find(({ description }) => description?.includes(error))?.value)]),
  );
  const admin = await queues.token('admin', { role: 'admin' });
  const scopes: readonly (readonly [token: string, jobs: readonly string[]])[] = [
    [admin, ['mail', 'sms', 'video']],
    [await queues.token('names', { role: 'operator', jobs: ['s*', 'mail'] }, admin), ['mail', 'sms']],
    [await queues.token('label', { role: 'operator', labels: { team: 'web' } }, admin), ['mail', 'video']],
  ];
  const drawCase = (): Case => {
    const [token, jobs] = pick(random, scopes);
    // Values of one run make most selectors match something, although perhaps outside the scope.
    const conditions = conditionsFor(random, pick(random, model), betweenMs, errors).filter(
      ([field, value]) => value !== undefined && (field !== 'job' || jobs.includes(value)),
    );
    const drawn = Array.from({ length: pick(random, [1, 2, 3]) }, () => pick(random, conditions));
    const chosen = [...new Map(drawn.map((condition) => [condition[0], condition])).values()];
    const expected = model.filter(
      (run) => jobs.includes(run.values['job'] ?? '') && chosen.every(([, , holds]) => holds(run)),
    );
    return { token, fields: Object.fromEntries(chosen.map(([field, value]) => [field, String(value)])), expected };
  };
  return { queues, model, admin, errors, drawCase };
}

function conditionsFor(
  random: Random,
  { values }: ModelRun,
  betweenMs: number,
  errors: ReadonlyMap<string, string>,
): readonly Condition[] {
  const same = (name: string) => (run: ModelRun) => run.values[name] === values[name];
  const isActive = (run: ModelRun): boolean => ACTIVE.includes(run.values['phase'] ?? '');
  const word = pick(random, ['apple', 'acme', 'paid', 'busy', 'declined', 'k1']);
  return [
    ...['job', 'phase', 'type', 'key', 'concurrency_key', 'batch', 'node'].map(
      (name): Condition => [name, values[name], same(name)],
    ),
    ['phase', 'active', isActive],
    ['phase', `finished,${values['phase']}`, (run) => !isActive(run) || same('phase')(run)],
    ['metadata[team]', values['label:team'], same('label:team')],
    ['header', values['header:tenant'] && `TENANT=${values['header:tenant']}`, same('header:tenant')],
    ['group', errors.get(values['group'] ?? ''), same('group')],
    ['since', String(betweenMs), ({ isOld }) => !isOld],
    ['until', String(betweenMs), ({ isOld }) => isOld],
    ['text', word, ({ text }) => text.includes(word)],
  ];
}

async function checkLists({ find, follow }: Queues, { fields, token, expected }: Case): Promise<void> {
  const check = (runs: readonly { id: string }[]) =>
    assert.deepEqual(idsOf(runs), idsOf(expected), JSON.stringify(fields));
  check(await find({ ...fields, limit: '7' }, token));
  if (!('text' in fields || 'group' in fields)) {
    const pages = await follow<FoundRuns>('GET', '/v1/runs', { ...fields, view: 'activity', limit: '7' }, token);
    check(pages.flatMap(({ items }) => items));
  }
  // Search and the run list define their periods differently.
  if ('since' in fields || 'until' in fields) return;
  if ('text' in fields) {
    const pages = await follow<SearchPage>('GET', '/v1/search', fields, token);
    check(pages.flatMap(({ items }) => items.map(({ run }) => run)));
  } else if (!('group' in fields)) {
    const pages = await follow<FoundRuns>('GET', '/v1/runs', { phase: 'active,finished', ...fields }, token);
    check(pages.flatMap(({ items }) => items));
  }
}

async function checkCount(
  { count }: Queues,
  { fields, token, expected }: Case,
  by: string,
  errors: ReadonlyMap<string, string>,
): Promise<void> {
  const wanted = new Map<string | null, readonly [runs: number, failedAttempts: number]>();
  for (const { values } of expected) {
    const value = (by === 'group' ? errors.get(values[by] ?? '') : values[by]) ?? null;
    const [runs, failed] = wanted.get(value) ?? [0, 0];
    wanted.set(value, [runs + 1, failed + Number(values['group'] !== undefined)]);
  }
  const pages = await count({ ...fields, by }, token);
  const groups = pages.flatMap((page) => page.groups);
  assert.equal(sum(pages, 'count'), expected.length);
  assert.deepEqual(new Map(groups.map((group) => [group.value, [group.count, group.failed_attempts]])), wanted);
  assert.deepEqual(
    groups,
    groups.toSorted((left, right) => right.count - left.count),
  );
}

function idsOf(runs: readonly { readonly id: string }[]): readonly string[] {
  return runs.map(({ id }) => id).sort();
}

function sum<Field extends string>(pages: readonly Readonly<Record<Field, number>>[], field: Field): number {
  return pages.reduce((total, page) => total + page[field], 0);
}
