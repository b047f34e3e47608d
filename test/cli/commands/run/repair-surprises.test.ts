/** What lists omit and what repairs warn of, with each remedy that they name. */
import assert from 'node:assert/strict';
import { DAY_MS } from '../../../../src/base/time-units.ts';
import { writeInstant } from '../../../../src/jobs/schedule/time/instant.ts';
import { makeRuns } from '../../../api/repairs/failing-queue.ts';
import { test } from '../../../helpers/slow.ts';
import { virtualCli } from '../../virtual-cli.ts';

const SLOW = { slow: true } as const;
const MONTH = { delay: '720h' };
const OVERLAP = /^warning: retries of mail can overlap .*--as-scheduled/m;

test('`run list` and `job stop` count the runs that they omit', SLOW, async () => {
  const { cli, ok, get, enqueue, token, call } = await virtualCli({ executor: 'worker' });
  await enqueue(...makeRuns(4, () => ({ concurrency_key: 'k' })), MONTH);

  assert.deepEqual(await get('/v1/runs', 'omitted'), { count: 4, behind_key: 3, include: 'state=delayed' });
  assert.equal(await get('/v1/runs?state=failed', 'omitted'), undefined);
  assert.match((await cli('run list --job mail')).error, /^4 delayed runs are omitted \(3 behind/);
  assert.equal((await ok('run list --delayed')).match(/ mail /g)?.length, 4);
  assert.equal((await ok('run list --phase active')).match(/ mail /g)?.length, 5);
  assert.match((await cli('job stop mail')).error, /next run of each concurrency key .*\n4 delayed runs .*--delayed/);
  await ok('job stop mail --delayed');
  assert.equal(await ok('run count --phase active'), '0\n');
  await enqueue(...makeRuns(1_001, () => MONTH));
  assert.match((await cli('job stop mail')).error, /^1.?001 delayed runs/);
  const other = await token('other', { role: 'viewer', jobs: ['other'] });
  assert.deepEqual((await call('GET', '/v1/runs', undefined, other)).json, { items: [], next: null });
});

test('`run retry` counts the failures beyond its default limit', SLOW, async () => {
  const { cli, ok, enqueue } = await virtualCli();
  await enqueue(...makeRuns(103, (payload) => ({ payload })));
  await ok('queue pause mail --hold');

  assert.match((await cli('run retry --job mail')).error, /omits 3 older runs: add --all/);
  assert.equal(await ok('run retry --job mail --all'), '3 runs retried\n');
});

test('a retry after the end of expires_in warns that it will not start', SLOW, async () => {
  const { cli, ok, enqueue, cluster } = await virtualCli();
  const [first] = await enqueue(...makeRuns(2, () => ({ expires_in: '1m' })));
  const late = /^warning: the expires_in of a run of mail has passed.*--phase missed/m;
  assert.doesNotMatch((await cli('run retry --job mail --dry-run')).error, late);
  await cluster.runFor(60_000);

  for (const command of ['run retry --job mail --dry-run', `run retry ${first}`, 'queue retry mail --all'])
    assert.match((await cli(command)).error, late, command);

  await cluster.runFor(5_000);
  assert.doesNotMatch((await cli('run retry --job mail --phase missed')).error, late);
  await cluster.runFor(5_000);
  assert.equal(await ok('run count --phase owed'), '2\n');
});

test('a selector with the ID of an expired run retries it', SLOW, async () => {
  const { ok, enqueue, cluster } = await virtualCli();
  await ok('queue pause mail');
  const [first] = await enqueue(...makeRuns(2, () => ({ expires_in: '1m' })));
  await cluster.runFor(65_000);

  assert.equal(await ok('run retry --job mail --all'), '0 runs retried\n');
  assert.equal(await ok(`run retry --run ${first}`), '1 run retried\n');
});

test('a period in the future warns, and due times select delays and backoffs', SLOW, async () => {
  const { cli, ok, enqueue } = await virtualCli({ retries: 1 });
  await enqueue({ payload: 'fails' }, { delay: '2h' }, MONTH);

  const { out, error } = await cli('run cancel --phase delayed --until tomorrow --dry-run');

  assert.match(out, / DUE\n(.*\n){2}dry run: 2 runs/);
  assert.match(error, /until is in the future.*--due-until/);
  assert.match((await cli('run count --since tomorrow')).error, /--due-since/);
  assert.equal((await cli('run cancel --due-since 2h --due-until 1h')).code, 125);
  assert.equal(await ok('run count --due-since 10m --due-until 100m'), '1\n');
  assert.deepEqual(await cli('run cancel --phase delayed --due-until 24h'), {
    code: 0,
    out: '1 run cancelled\n',
    error: '',
  });
});

for (const line of ['run retry --job mail', 'run retry --all', 'queue retry mail --all']) {
  test(`the dry run of \`${line}\` omits runs whose key is taken`, SLOW, async () => {
    const { cli, ok, enqueue } = await virtualCli();
    for (const key of ['a', 'a', 'b']) await enqueue({ payload: 'x', key });
    await enqueue({ key: 'b', ...MONTH });
    await ok('queue pause mail --hold');

    const { out, error } = await cli(`${line} --dry-run`);
    await cli(line);

    assert.match(out, /^RUN.*\n.*\ndry run: 1 run would/);
    assert.match(error, /2 runs would be skipped: conflict/);
    assert.equal(await ok('run count --phase waiting'), '1\n');
  });

  test(`\`${line}\` warns of overlaps, and runs one at a time with --as-scheduled`, SLOW, async () => {
    const { cli, ok, enqueue, cluster, settle } = await virtualCli({ schedule: '0 0 1 6 *', concurrency: 'forbid' });
    await enqueue(...makeRuns(3, (payload) => ({ payload })));

    assert.match((await cli(`${line} --dry-run`)).error, OVERLAP);
    assert.match((await cli(line)).error, OVERLAP);
    await settle();
    cluster.fateOf = () => ({ runMs: 15_000, outcome: 'succeeded', outputBytes: 0 });
    assert.equal((await cli(`${line} --as-scheduled`)).error, '');
    await settle();

    assert.equal(await ok('run count --phase running'), '1\n');
    await cluster.runFor(40_000);
    assert.equal(await ok('run count --phase succeeded'), '3\n');
    assert.ok(cluster.replica.check());
  });
}

test('a retry with --as-scheduled is refused until the active run of a `forbid` job has finished', SLOW, async () => {
  const { cli, enqueue, cluster, settle } = await virtualCli({ schedule: '0 0 1 6 *', concurrency: 'forbid' });
  const [id] = await enqueue({});
  assert.equal((await cli('run retry --all --dry-run')).error, '');
  cluster.fateOf = () => ({ runMs: 15_000, outcome: 'succeeded', outputBytes: 0 });
  await enqueue({});

  assert.match((await cli('run retry --all --dry-run')).error, OVERLAP);
  assert.match((await cli(`run retry ${id} --as-scheduled`)).error, /would overlap with it/);
  await settle();
  assert.equal((await cli(`run retry ${id} --as-scheduled`)).code, 0);
});

test('a dry run omits a time that a backfill has repaired', SLOW, async () => {
  const { cli, post, cluster, settle } = await virtualCli({ schedule: '0 0 1 6 *' });
  for (const outcome of ['failed', 'succeeded'] as const) {
    cluster.fateOf = () => ({ runMs: 0, outcome, outputBytes: 0 });
    await post('/v1/jobs/mail/backfills', { times: ['2024-05-31T15:00:00Z'] });
    await settle();
  }

  for (const flag of ['--all', '--job mail'])
    assert.deepEqual(await cli(`run retry ${flag} --dry-run`), {
      code: 0,
      out: 'dry run: 0 runs would be retried\n',
      error: 'warning: 1 run would be skipped: already-done\n',
    });
});

test('the retry of a cancelled run warns that it is early, and keeps its time with --as-scheduled', SLOW, async () => {
  const { cli, ok, get, enqueue } = await virtualCli({ executor: 'worker' });
  const [first, second] = await enqueue(MONTH, MONTH, { key: 'k', ...MONTH }, MONTH);
  const due = await get(`/v1/runs/${first}`, 'begins_at');
  await ok('run cancel --all');

  for (const selection of ['--phase cancelled --dry-run', first, '--phase cancelled --key k']) {
    const { code, error } = await cli(`run retry ${selection}`);
    assert.match(`${code} ${error}`, /^0 warning: a cancelled run of mail was due later.*--as-scheduled.*\n$/);
  }
  for (const selection of [second, '--phase cancelled'])
    assert.equal((await cli(`run retry ${selection} --as-scheduled`)).error, '');

  assert.equal(await ok(`run count --phase delayed --due-since ${due} --due-until ${due}`), '2\n');
});

for (const isKeyed of [false, true])
  for (const disabled of [false, true])
    test(
      `--skipped warns of the excluded times of a ${disabled ? 'disabled ' : ''}${isKeyed ? 'queue schedule' : 'job'}, and --as-scheduled omits them`,
      SLOW,
      async () => {
        const { cli, ok, call, get, cluster, settle } = await virtualCli({ executor: 'worker' });
        const createdMs = Date.parse(String(await get('/v1/jobs/mail', 'created_at')));
        const day = (days: number): string => writeInstant(createdMs + days * DAY_MS).slice(0, 10);
        const put = async (url: string, body: object): Promise<void> => {
          const { status, text } = await call('PUT', `/v1/${url}`, body);
          assert.ok(status < 300, text);
          await settle();
        };
        const save = async (timing: object, fields: object): Promise<void> => {
          await put('queues/mail', { timezone: 'UTC', ...fields, ...(!isKeyed && timing) });
          if (isKeyed) await put('queues/mail/schedules', { schedules: [{ key: 'a', ...timing }] });
        };
        await put('calendars/bank', { closed: [day(3)] });
        const timing = { schedule: '0 6 * * *', calendars: ['bank'], catch_up: 'none', starts_at: day(2) };
        await save({ ...timing, expires_at: day(4) }, { disabled });
        cluster.crash(cluster.server);
        cluster.jump(5 * DAY_MS);
        await cluster.start();
        await settle();
        await save(timing, { disabled: false });
        const line = `job backfill mail --missing --skipped --from ${day(1)} --to ${day(6)} --detach --parallel 5`;

        const { error } = await cli(`${line} --dry-run`);
        const avoided = await cli(`${line} --as-scheduled`);
        await settle();

        assert.equal(error.match(/times of mail include days closed .*--as-scheduled/g)?.length, 1, error);
        assert.doesNotMatch(avoided.error, /--as-scheduled/);
        const { items } = JSON.parse(await ok('run list --phase active --json'));
        assert.deepEqual(
          items.map((run: { scheduled_at: string }) => run.scheduled_at).toSorted(),
          [2, 4].map((days) => `${day(days)}T06:00:00Z`),
          avoided.error,
        );
      },
    );
