/** What Carillon says about a job's retention, compared with the runs that it really keeps. */
import assert from 'node:assert/strict';
import { parseDuration } from '../../src/jobs/schedule/time/duration.ts';
import { makeRuns } from '../api/repairs/failing-queue.ts';
import { test } from '../helpers/slow.ts';
import { virtualCli } from './virtual-cli.ts';

type Cli = Awaited<ReturnType<typeof virtualCli>>;

const MINUTE_MS = 60_000;

async function finishRuns({ cluster, enqueue }: Cli, outcome: 'succeeded' | 'failed', count: number): Promise<void> {
  cluster.fateOf = () => ({ runMs: 0, outcome, outputBytes: 0 });
  await enqueue(...makeRuns(count, (order) => ({ payload: { order } })));
}

async function countRuns({ ok }: Cli, job: string): Promise<{ succeeded: number; failed: number }> {
  const count = async (phase: string) => Number.parseInt(await ok(`run count --job ${job} --phase ${phase}`), 10);
  return { succeeded: await count('succeeded'), failed: await count('failed') };
}

function advisedOptions(warning: string): string {
  return /\((--keep-[^)]+)\)/.exec(warning)?.[1] ?? assert.fail(`no options in: ${warning}`);
}

test('the options in the warning about a queue keep all its runs, and end the warning', { slow: true }, async () => {
  const node = await virtualCli();
  const burst = async () => {
    await finishRuns(node, 'failed', 120);
    await finishRuns(node, 'succeeded', 110);
    return countRuns(node, 'mail');
  };
  const { error } = await node.cli('queue create mail --keep-runs-for 35d');
  const trapped = await burst();

  const fixed = await node.cli(`queue create mail ${advisedOptions(error)}`);
  const kept = await burst();

  assert.equal(advisedOptions(error), '--keep-results-for 35d --keep-failures-for 35d');
  assert.equal(error.match(/^warning: /gm)?.length, 1, error);
  assert.deepEqual(trapped, { succeeded: 100, failed: 100 });
  assert.deepEqual([fixed.code, fixed.error], [0, '']);
  assert.deepEqual(kept, { succeeded: 100 + 110, failed: 100 + 120 });
});

test('the options in the warning about a scheduled job keep the whole period', { slow: true }, async () => {
  const node = await virtualCli();
  node.cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });
  const every = (name: string, options = '') =>
    node.cli(`job add ${name} --schedule @minutely --command true --keep-runs-for 150m ${options}`.trim());
  const { error } = await every('trapped');

  const fixed = await every('fixed', advisedOptions(error));
  await node.cluster.runFor(160 * MINUTE_MS);

  assert.match(error, /has 150 scheduled times in 2h30m, but keeps only its last 100 runs/);
  assert.doesNotMatch(fixed.error, /keep_runs/);
  assert.equal((await countRuns(node, 'trapped')).succeeded, 100);
  assert.ok([150, 151].includes((await countRuns(node, 'fixed')).succeeded));
});

test('every way of saving a job warns about keep_runs_for', { slow: true }, async () => {
  const { cli, call, post } = await virtualCli();
  const job = (name: string) => ({ name, schedule: '@hourly', command: 'true', keep_runs_for: '35d' });
  const file = (name: string) => JSON.stringify(job(name));
  const typed = async (line: string, input?: string) => (await cli(line, input)).error;

  const answers = {
    add: await typed('job add a --schedule @hourly --command true --keep-runs-for 35d'),
    copy: await typed('job copy a b'),
    update: await typed('job update a --keep-runs-for 36d'),
    put: await typed('job put -', file('c')),
    putList: await typed('job put -', JSON.stringify([job('d'), job('e')])),
    plan: await typed('plan -f -', file('f')),
    apply: await typed('apply -f -', file('f')),
    queueFile: await typed('apply -f -', 'kind: queue\nname: g\nkeep_runs_for: 35d'),
    queueCreate: await typed('queue create h --keep-runs-for 35d'),
    api: (await post('/v1/jobs', job('i'))).text,
    queueApi: String((await call('PUT', '/v1/queues/j', { keep_runs_for: '35d' })).headers['carillon-warning']),
    listApi: (await call('PUT', '/v1/jobs', [job('l'), job('m')])).text,
    editor: (await post('/v1/check', job('k'))).text,
  };

  const silent = Object.entries(answers).filter(([, text]) => !/keep_runs_for 3\dd .*\(--keep-/.test(text));
  assert.deepEqual(silent, []);
});

test('keep_runs_for warns only if the count ends the history first', { slow: true }, async () => {
  const { post } = await virtualCli();
  const manual = { schedule: '@manually' };
  const both = '--keep-results-for 35d --keep-failures-for 35d';
  const cases: readonly (readonly [object, string | undefined])[] = [
    [{ schedule: '@daily' }, undefined],
    [{ schedule: '@hourly' }, '--keep-runs 100000'],
    [{ schedule: '@hourly', keep_runs: 500 }, '--keep-runs 100000'],
    [{ schedule: '@hourly', keep_runs: 900 }, undefined],
    [{ schedule: '@hourly', executor: 'worker', command: undefined }, `--keep-runs 100000 ${both}`],
    [{ schedule: '@every 10s' }, '--keep-runs 100000 --keep-runs-for 11d'],
    [{ schedule: '@every 10s', keep_runs: 100_000, keep_runs_for: '11d' }, undefined],
    [{ schedule: '@every 1s' }, '--keep-runs 100000 --keep-runs-for 1d'],
    [manual, both],
    [{ ...manual, keep_runs: 20 }, undefined],
    [{ ...manual, keep_runs_for: '0s' }, undefined],
    [{ ...manual, keep_results_for: '1d' }, '--keep-failures-for 35d'],
    [{ ...manual, keep_results_for: '0s', keep_failures_for: '0s' }, undefined],
    [{ ...manual, keep_runs_for: '7300d' }, '--keep-results-for 3660d --keep-failures-for 3660d'],
    [{ schedule: '@daily', nats_subjects: ['orders.new'] }, both],
    [{ after: ['mail'] }, '--keep-runs 100000 --keep-failures-for 35d'],
  ];

  for (const [fields, expected] of cases) {
    const { status, text } = await post('/v1/check', { name: 'a', command: 'true', keep_runs_for: '35d', ...fields });

    assert.equal(status, 200, text);
    assert.equal(/keep_runs_for/.test(text) ? advisedOptions(text) : undefined, expected, JSON.stringify(fields));
  }
});

/** Reads the limits from the sentence alone. A rule that it does not mention keeps nothing. */
function limitsIn(sentence: string) {
  const count = (pattern: RegExp) => Number(pattern.exec(sentence)?.[1]?.replaceAll(',', '') ?? 0);
  const period = (pattern: RegExp) => parseDuration(pattern.exec(sentence)?.[1] ?? '');
  return {
    runs: count(/the last ([\d,]+) runs?/),
    olderFailures: count(/up to ([\d,]+) older failed runs?/),
    ageMs: period(/older than (\w+)/) ?? Number.POSITIVE_INFINITY,
    resultsMs: period(/event runs for (\w+)/) ?? 0,
    results: count(/event runs for \w+ \(at most ([\d,]+)\)/),
    failuresMs: period(/or parent for (\w+)/) ?? 0,
    failures: count(/or parent for \w+ \(at most ([\d,]+)\)/),
  };
}

for (const fields of [
  {},
  { keep_runs_for: '35d' },
  { keep_runs: 4 },
  { keep_runs: 4, keep_runs_for: '5m' },
  { keep_runs: 4, keep_results_for: '5m', keep_results: 11 },
  { keep_runs: 4, keep_runs_for: '5m', keep_results_for: '20m' },
  { keep_runs: 4, keep_failures_for: '5m', keep_failures: 6 },
  { keep_runs: 4, keep_runs_for: '5m', keep_failures_for: '20m' },
  { keep_results_for: '0s', keep_failures_for: '0s' },
])
  for (const waitMs of [0, ('keep_runs' in fields ? 10 : 70) * MINUTE_MS])
    test(`after ${waitMs} ms, a queue with ${JSON.stringify(fields)} has the runs that its retention sentence promises`, {
      slow: true,
    }, async () => {
      const node = await virtualCli(fields);
      const sentenceIn = async (line: string) => /^retention:? +(.+)$/m.exec(await node.ok(line))?.[1] ?? '';
      const sentence = await sentenceIn('job show mail');
      const limits = limitsIn(sentence);
      const size = limits.runs + 5;
      const later = Math.ceil(limits.runs / 2);

      await finishRuns(node, 'failed', size);
      await finishRuns(node, 'succeeded', size);
      await node.cluster.runFor(waitMs);
      await finishRuns(node, 'succeeded', later);

      const isOld = waitMs > limits.ageMs;
      const asResults = waitMs < limits.resultsMs ? Math.min(2 * size + later, limits.results) : 0;
      const history = Math.max(isOld ? later : limits.runs, asResults);
      const succeeded = Math.min(history, size + later);
      const inHistory = Math.min(size, history - succeeded + (isOld ? 0 : limits.olderFailures));
      const asFailures = waitMs < limits.failuresMs ? Math.min(size, limits.failures) : 0;
      assert.deepEqual(await countRuns(node, 'mail'), { succeeded, failed: Math.max(inHistory, asFailures) }, sentence);
      assert.equal(await sentenceIn('queue show mail'), sentence);
    });

test('raising keep_runs of a new queue warns once, with options that restore the defaults', {
  slow: true,
}, async () => {
  const { cli, ok } = await virtualCli();

  const created = await cli('queue create bulk --keep-runs 500');
  const repeated = await cli('queue create bulk --keep-runs 500');
  const fixed = await cli(`queue create bulk ${advisedOptions(created.error)}`);
  const small = await cli('queue create small --keep-runs 5');

  assert.deepEqual([repeated.error, fixed.error, small.error], ['', '', '']);
  assert.match(await ok('queue show bulk'), /last 500 runs.* event runs for 1h .* or parent for 14d /);
});

test('keep_results_for warns once that it omits scheduled runs, with options that keep them', {
  slow: true,
}, async () => {
  const node = await virtualCli();
  node.cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });
  await node.ok('job add sync --schedule @minutely --command true');

  const covered = await node.cli('job update sync --keep-results-for 90m');
  const { error } = await node.cli('job update sync --keep-results-for 150m');
  const unrelated = await node.cli('job update sync --timeout 30s');
  const fixed = await node.cli(`job update sync ${advisedOptions(error)}`);
  await node.cluster.runFor(160 * MINUTE_MS);

  for (const other of [covered, unrelated, fixed]) assert.doesNotMatch(other.error, /keep_/);
  assert.ok([150, 151].includes((await countRuns(node, 'sync')).succeeded));
});
