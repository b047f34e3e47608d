/** Errors that differ in a name are different causes, unless there are many of them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Attention } from '../../src/api/problems/schemas.ts';
import { at } from '../api/http-transport.ts';
import { MINUTE_MS, Scene, TEAM_AND_PAGER, WITH_HTTP } from './scene.ts';

const refused = (host: string) =>
  `psql: error: connection to server at "${host}", port 5432 failed: Connection refused`;
const start = (options = {}) => Scene.start({ receivers: TEAM_AND_PAGER, ...options });
const pages = (scene: Scene) => scene.changes('pager').filter(({ change }) => change === 'opened').length;
const openPages = (scene: Scene) => scene.open('pager').map(({ names }) => names.toSorted().join());
const httpJob = (url: string) => ({ command: undefined, executor: 'http', executor_config: { method: 'GET', url } });

test('two databases are two incidents, each with its own error, also in the overview', async () => {
  const scene = await start();
  for (const name of ['report', 'search']) await scene.failingJob(name, refused('staging-db'));
  await scene.pass(1);

  for (const name of ['payroll', 'pension']) await scene.failingJob(name, refused('payroll-db'));
  await scene.pass(0.3);

  assert.deepEqual(openPages(scene), ['report,search', 'payroll,pension']);
  assert.match(scene.texts().at(-1) ?? '', /^2 jobs have been failing.*payroll-db/);
  const { causes = [], items } = (await scene.ok('GET /v1/attention')) as Attention;
  assert.deepEqual(causes.map(({ names }) => names.toSorted().join()).sort(), ['payroll,pension', 'report,search']);
  for (const { job, shared_cause } of items)
    assert.ok(causes.find(({ key }) => key === shared_cause)?.names.includes(job));
});

test("a cause's key does not depend on what else is failing", async () => {
  const keys = [];
  for (const hosts of [['payroll-db'], ['staging-db', 'payroll-db']]) {
    const scene = await start();
    for (const host of hosts) await scene.failingJob(host, refused(host)).then(() => scene.pass(0.3));
    keys.push(scene.open('pager').at(-1)?.key);
  }

  assert.equal(keys[0], keys[1]);
});

test('many variants at once are one incident, which shows some of them, and which later ones join after a failover', async () => {
  const scene = await start({ moreServers: 2 });
  for (let tenant = 0; tenant < 6; tenant += 1) await scene.failingJob(`tenant-${tenant}`, refused(`db-${tenant}`));
  await scene.pass(0.3);
  await scene.skip(30 * MINUTE_MS);
  await scene.cluster.failOver();

  await scene.failingJob('payroll', refused('payroll-db'));
  await scene.pass(0.3);

  assert.equal(pages(scene), 1);
  assert.equal(new Set(scene.texts()[0]?.match(/"db-\d"/g)).size, 5);
  assert.match(scene.texts()[1] ?? '', /^Update: 7 jobs.*New: payroll\n.*payroll-db/s);
  assert.deepEqual(at(await scene.ok('GET /v1/attention'), 'causes.0.jobs'), 7);
});

test('the sixth variant in five minutes combines the others in the first page, but not an older incident', async () => {
  const scene = await start();
  await scene.failingJob('older', refused('older-db'));
  await scene.pass(0.3);
  await scene.skip(6 * MINUTE_MS);

  for (const name of 'abcdef') await scene.failingJob(name, refused(`${name}-db`)).then(() => scene.pass(0.4));
  await scene.pass(0.3);

  assert.deepEqual([pages(scene), openPages(scene)], [6, ['older', 'a,b,c,d,e,f']]);
  assert.match(scene.texts().join(), /Closed for b, but it continues as part of a larger incident/);
  assert.doesNotMatch(scene.texts().join(), /recovered|succeeded/);
});

test('a frequent job whose error names something else in each run has one incident, also after a failover', async () => {
  const scene = await start({ moreServers: 2 });
  await scene.queue({ command: 'true', retries: 0 });

  for (const user of ['ann', 'bob', 'cy', 'di', 'ed', 'flo', 'gus', 'hal']) {
    await scene.runWith(`no such user "${user}"`);
    await scene.pass(0.5);
    if (user === 'di') await scene.cluster.failOver();
  }

  assert.deepEqual([pages(scene), scene.reports().length], [1, 1], scene.transcript());
});

test('a queue whose error names one of a few tenants opens no page when a name happens to repeat', async () => {
  const scene = await start();
  await scene.queue({ command: 'true', retries: 0 });

  for (const tenant of 'abcaabbcddeeff') await scene.runWith(`no tenant "${tenant}"`).then(() => scene.pass(0.1));
  await scene.pass(0.5);

  assert.equal(pages(scene), 1, scene.transcript('pager'));
});

test('a job that has left an incident does not rejoin it with another variant', async () => {
  const scene = await start();
  for (const name of ['report', 'search', 'payroll']) await scene.failingJob(name, refused('staging-db'));
  await scene.pass(0.3);
  await scene.runWith(undefined, 'payroll');
  for (const minutes of [0.1, 60]) await scene.skip(minutes * MINUTE_MS);

  await scene.runWith(refused('payroll-db'), 'payroll');
  await scene.pass(0.3);

  assert.equal(openPages(scene).at(-1), 'payroll');
});

for (const [title, fields, runs] of [
  ['a job that is run by hand', {}, 1],
  ['a frequent job', { schedule: '@every 10m' }, 2],
] as const)
  test(`${title} that now lacks another key has a new incident`, async () => {
    const scene = await start();
    await scene.failingJob('work', "KeyError: 'customer'", fields);
    await scene.pass(0.5);

    for (let run = 0; run < runs; run += 1) await scene.runWith("KeyError: 'currency'").then(() => scene.pass(0.3));
    await scene.pass(6);

    assert.deepEqual(
      scene.open('pager').map(({ cause }) => cause),
      ["exit code 1: KeyError: 'currency'"],
    );
    assert.equal(pages(scene), 2);
    assert.equal(scene.changes('pager').at(-1)?.cause, "exit code 1: KeyError: 'customer'");
  });

test('the variants of stray failures add no message', async () => {
  const scene = await start();
  const names = ['a', 'b'];
  for (const name of names) await scene.job({}, name);

  for (let round = 0; round < 8; round += 1)
    for (const name of names) {
      await scene.runWith(round === 0 ? 'deadlock' : `no such user "${name}${round}"`, name);
      for (let run = 0; run < 2; run += 1) await scene.runWith(undefined, name);
      await scene.pass(0.5);
    }

  assert.doesNotMatch(scene.transcript('pager'), /opened error.*no such user/);
  assert.ok(scene.reports().length <= 3, scene.transcript());
});

test('HTTP jobs that time out have one incident for each host, which names it', async () => {
  const scene = await start(WITH_HTTP);
  scene.cluster.fateOf = () => ({ runMs: 10, outcome: 'timed-out', outputBytes: 0 });
  for (const host of ['shop.test', 'bank.test:8443'])
    for (let tenant = 0; tenant < 3; tenant += 1)
      await scene.failingJob(`${host.slice(0, 4)}-${tenant}`, '', httpJob(`https://${host}/${tenant}`));
  await scene.pass(0.5);

  assert.deepEqual(openPages(scene).sort(), ['bank-0,bank-1,bank-2', 'shop-0,shop-1,shop-2']);
  assert.match(scene.texts().join(), /timed out \(calling shop\.test\)/);
  assert.match(scene.texts().join(), /timed out \(calling bank\.test:8443\)/);
});

test('many variants that are over before the message arrives are told once', async () => {
  const scene = await start();
  scene.unreachable.add('team');
  for (const name of 'abcdefgh') await scene.failingJob(name, refused(`${name}-db`)).then(() => scene.pass(1 / 12));
  await scene.pass(0.3);
  for (const name of 'abcdefgh') await scene.runWith(undefined, name);
  await scene.pass(0.2);

  scene.unreachable.clear();
  await scene.pass(11);

  assert.deepEqual(
    scene.changes().map(({ change, jobs }) => `${change} ${jobs}`),
    ['resolved 8'],
  );
});

test('the page of an acknowledged job stays open when the job fails on another host', async () => {
  const scene = await start();
  await scene.failingJob('work', refused('a-db'));
  await scene.pass(0.3);
  await scene.ok('POST /v1/jobs/work/take');

  for (let run = 0; run < 3; run += 1) await scene.runWith(refused('b-db')).then(() => scene.pass(2.5));

  assert.deepEqual(openPages(scene), ['work']);
});
