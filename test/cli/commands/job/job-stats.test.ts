import assert from 'node:assert/strict';
import type { JobRanking } from '../../../../src/api/statistics/schemas.ts';
import { warningSection } from '../../../../src/jobs/manual-sections.ts';
import { twoWeeks } from '../../../api/statistics/two-weeks.ts';
import { test } from '../../../helpers/slow.ts';
import { virtualCli } from '../../virtual-cli.ts';

const SLOW = { slow: true } as const;

async function setup() {
  const fixture = await virtualCli();
  return { ...(await twoWeeks(fixture.cluster)), cli: fixture.cli, output: fixture.ok };
}

test('job stats ranks jobs, and says what it compares and which figures are partial', SLOW, async () => {
  const { output, cli, date } = await setup();

  const text = await output('job stats --since 6d');
  const slower = await output('job stats --since 6d --sort Duration-Change --label team=db');
  const young = await output('job stats --since 9d --label team=db');
  const limited = await cli('job stats --since 6d --sort success-rate --reverse --limit 1');
  const json = JSON.parse(await output('job stats --since 6d --label team=web --json')) as JobRanking;

  assert.ok(text.startsWith(`${date(6)} to ${date(0)} (UTC days), compared with ${date(13)} to ${date(7)}\n`), text);
  assert.match(text, /\nNAME .*\nimport +4 +3 +0 +25% +100% +8s +8s +about the same\nfresh +2 +1 +0 +50%\* /);
  assert.match(text, new RegExp(`\\nfresh .* ${date(0)} \\(job created\\)\\n.*\\n\\* covers only a part`, 's'));
  assert.match(slower, /\nNAME .*\nrollup .* 3× slower\nidle /);
  assert.match(young, /\nrollup .* 100% +100%\* .* 3× slower\* /);
  assert.match(young, new RegExp(`\\nrollup .* ${date(15)} \\(job created\\)\\n`));
  assert.match(limited.out, /\nNAME .*\nrollup /);
  assert.match(limited.error, /1 of \d+ jobs/);
  assert.deepEqual(
    json.items.map((job) => [job.name, job.success_rate]),
    [['import', 0.25]],
  );
});

test("job stats NAME shows a job's days, edits and totals", SLOW, async () => {
  const { output, cli, date } = await setup();

  const text = await output('job stats rollup --since 6d');
  const partly = await output('job stats rollup --since 11d --until 1d');

  assert.match(text, new RegExp(`\\n${date(3)} +2 .* 6s +8s +version \\d+: timeout\\n${date(0)} +1 `));
  assert.match(text, /\nwhole period +3 .*\nperiod before +2 /);
  assert.match(text, /mean duration: 3× slower\n/);
  assert.match(partly, /\nperiod before\* .*\n\* .* when the job was created\n/s);
  assert.match((await cli('job stats rollup --label team=db')).error, /--label .*ranking/);
  assert.equal((await cli('job stats ')).code, 125);
});

test('guessed commands and sort fields point to job stats', SLOW, async () => {
  const { cli } = await virtualCli();

  for (const line of [
    'job list --sort duration',
    'job list --sort success_rate',
    'stats',
    'run stats',
    'job statistics',
  ]) {
    const { code, error } = await cli(line);

    assert.notEqual(code, 0);
    assert.match(error, /carillon job stats/, line);
  }
});

test('a count, list or search warns on stderr of dropped runs, and its advice counts them', SLOW, async () => {
  const { cli, output } = await setup();

  for (const command of ['count', 'list', 'list --phase succeeded', 'search a']) {
    const { code, out, error } = await cli(`run ${command} --job rollup --since 30d`);

    assert.equal(code, 0);
    assert.doesNotMatch(out, /retention/);
    assert.match(error, /retention has dropped runs of job rollup .*carillon job stats rollup /, command);
    assert.equal(warningSection(error), 'statistics#incomplete-results');
  }
  assert.equal(await output('run count --job rollup --since 30d'), '2\n');
  assert.match(await output('run count --job rollup --since 30d --json'), /"dropped_runs":\{"job":"rollup"/);
  assert.match(await output('job stats rollup'), /\nwhole period\* +5 /);
});

test('the advice on dropped runs covers the period of the request', SLOW, async () => {
  const { cli, output, date } = await setup();

  for (const [period, first, last] of [
    ['--since 90d', date(90), date(0)],
    ['--since 90d --until 1d', date(90), date(1)],
    ['--until 1d', date(400), date(1)],
  ]) {
    const { error } = await cli(`run count --job rollup ${period}`);
    const [, command = '', query = ''] = /carillon (job stats .*) \(GET [^?]*\??(.*)\)/.exec(error) ?? [];

    assert.match(await output(command), new RegExp(`^rollup: ${first} to ${last} `));
    assert.equal(query, `since=${first}${last === date(0) ? '' : `&until=${last}`}`);
  }
});
