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

test('keep_runs_for keeps all scheduled runs of its period, unless keep_runs is set', { slow: true }, async () => {
  const node = await virtualCli();
  node.cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });
  const options = '--schedule @minutely --command true --keep-runs-for 150m';
  await node.ok(`job add all ${options}`);
  await node.ok(`job add capped ${options} --keep-runs 20`);

  await node.cluster.runFor(160 * MINUTE_MS);

  assert.ok([150, 151].includes((await countRuns(node, 'all')).succeeded));
  assert.equal((await countRuns(node, 'capped')).succeeded, 20);
});

/** Reads the limits from the sentence alone. A rule that it does not mention keeps nothing. */
function limitsIn(sentence: string) {
  const count = (pattern: RegExp) => Number(pattern.exec(sentence)?.[1]?.replaceAll(',', '') ?? 0);
  const period = (pattern: RegExp) => parseDuration(pattern.exec(sentence)?.[1] ?? '');
  return {
    runs: count(/(?:Keeps the last|\(at most) ([\d,]+)/),
    olderFailures: count(/up to ([\d,]+) older failed runs?/),
    ageMs: period(/runs of the last (\w+)/) ?? Number.POSITIVE_INFINITY,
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
      const [size, later] = 'keep_runs' in fields ? [9, 2] : [105, 50];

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
