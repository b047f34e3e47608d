/** `carillon plan` and `carillon apply` with calendars and limits, against a real node. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { type DevNode, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';

let node: DevNode;
before(async () => {
  node = await startDevNode();
});

/** Writes the documents to a new directory, with other files beside them. */
async function createFolder(
  documents: readonly object[],
  others: Readonly<Record<string, string>> = {},
): Promise<string> {
  const root = await temporaryDirectory();
  for (const [name, text] of Object.entries({ 'all.json': JSON.stringify(documents), ...others }))
    await writeFile(join(root, name), text);
  return root;
}

const job = (name: string, fields: object = {}) => ({
  name,
  schedule: '0 3 * * *',
  command: `echo ${name}`,
  targets: 1,
  ...fields,
});
const calendar = (name: string, ...closed: string[]) => ({ kind: 'calendar', name, closed });
const limit = (name: string, fields: object = { units: 1 }) => ({ kind: 'limit', name, ...fields });

async function listStored(list: 'calendars' | 'limits' | 'jobs', prefix: string) {
  const { items } = await node.call('GET', `/v1/${list}`);
  return items.filter(({ name }) => String(name).startsWith(prefix));
}

test('calendars and limits are created before their jobs, and a plan shows next run times that take the calendars into account', async () => {
  const jobs = [job('a-job', { calendars: ['a-days'], limits: { 'a-db': 2 } })];
  const days = { kind: 'calendar', name: 'a-days', file: 'days.txt' };
  const first = await createFolder([...jobs, days, limit('a-db', { units: 2, rate: '60/1m' })], {
    'days.txt': 'mon-sat\n',
  });
  const second = await createFolder([...jobs, calendar('a-days', 'mon-sat', '12-25'), limit('a-db')]);

  const plan = await node.cli('plan', '-f', first, '--json');
  const created = await node.cli('apply', '-f', first);
  const again = await node.cli('plan', '-f', first);
  const changed = await node.cli('apply', '-f', second);

  assert.deepEqual([plan.code, created.code, again.code, changed.code], [1, 0, 0, 0], plan.error + created.error);
  const planned = JSON.parse(plan.out);
  assert.deepEqual([planned.created, planned.calendars[0].jobs, planned.limits[0].outcome], [3, ['a-job'], 'created']);
  assert.deepEqual(
    planned.jobs[0].next_after.map((time: string) => new Date(time).getUTCDay()),
    [0, 0, 0],
  );
  assert.doesNotMatch(created.error, /ignored/);
  assert.match(created.out, /\n1 job is stored, 1 calendar stored, 1 limit stored\n$/);
  assert.equal(again.out, 'no change: 1 job, 1 calendar, 1 limit are as the files say\n');
  assert.match(changed.out, /^~ calendar a-days .*\n {4}closed +\+ 12-25\n {4}used by +a-job\n/);
  assert.match(changed.out, /\n {4}units +2 -> 1\n {4}rate +60\/minute -> -\n/);
  assert.match(changed.error, /job a-job: limits.a-db: the job can never run/);
  assert.deepEqual(await listStored('limits', 'a-'), [{ name: 'a-db', units: 1, used: 0 }]);
  assert.deepEqual((await listStored('calendars', 'a-'))[0]?.['closed'], ['mon-sat', '12-25']);
});

test('calendars and limits are pruned only by their own flags, after their jobs, and never while in use', async () => {
  const references = { blackout: ['b-old'], limits: { 'b-old': 1 }, metadata: { team: 'b' } };
  const keptResources = [calendar('b-kept', 'sun'), limit('b-kept')];
  const others = [calendar('other', 'sun'), limit('other')];
  const all = [
    job('b-job', references),
    calendar('b-old', 'sat'),
    limit('b-old'),
    calendar('b-unused', 'sat'),
    ...keptResources,
  ];
  await node.cli('apply', '-f', await createFolder([...all, ...others]));
  const [root, onlyJobs] = [await createFolder(keptResources), await createFolder([job('b-job', references)])];
  const [byLabel, byName] = [
    ['--prune', '--label', 'team=b'],
    ['--prune-calendars', 'b-*', '--prune-limits', 'b-*'],
  ];

  const [jobsOnlyResult, withoutCalendars, inUse, unconfirmed] = await Promise.all([
    node.cli('apply', '-f', onlyJobs, ...byLabel, '--yes', '--json'),
    node.cli('apply', '-f', onlyJobs, '--prune-calendars', 'b-unused', '--yes'),
    node.cli('apply', '-f', root, ...byName, '--yes'),
    node.cli('apply', '-f', root, '--prune-calendars', 'b-unused'),
  ]);
  const count = (await listStored('calendars', 'b-')).length;
  const pruned = await node.cli('apply', '-f', root, ...byLabel, ...byName, '--yes');

  assert.deepEqual(JSON.parse(jobsOnlyResult.out), { created: 0, changed: 0, removed: 0, unchanged: 1, jobs: [] });
  assert.match(withoutCalendars.error, /calendar b-unused cannot be removed: the files define no calendar at all/);
  assert.match(inUse.error, /calendar b-old cannot be removed: it is used by b-job.*\n.*limit b-old cannot be removed/);
  assert.match(unconfirmed.error, /nothing was stored: 1 calendar would be removed, so add --yes/);
  assert.deepEqual([count, pruned.code], [3, 0], pruned.error);
  for (const list of ['calendars', 'limits'] as const)
    assert.deepEqual(
      [...(await listStored(list, 'b-')), ...(await listStored(list, 'other'))].map(({ name }) => name),
      ['b-kept', 'other'],
    );
});

test('applying a saved plan skips a calendar that was modified after planning, and the jobs that use that calendar', async () => {
  const root = await createFolder([calendar('c-days', 'sun'), job('c-needs', { calendars: 'c-days' }), job('c-free')]);
  const file = join(await temporaryDirectory(), 'saved.plan');
  await node.cli('plan', '-f', root, '--out', file);
  await node.call('PUT', '/v1/calendars/c-days', { body: { closed: ['sat'] } });

  const { code, error } = await node.cli('apply', '--plan', file);

  assert.equal(code, 125);
  assert.match(error, /calendar c-days: it has changed since the plan was made.*\n.*job c-needs was not saved/);
  assert.deepEqual((await listStored('calendars', 'c-'))[0]?.['closed'], ['sat']);
  assert.deepEqual(
    (await listStored('jobs', 'c-')).map(({ name }) => name),
    ['c-free'],
  );
});

test('a saved plan does not remove a limit that a job has begun to use', async () => {
  await node.call('PUT', '/v1/limits/d-old?units=1');
  const file = join(await temporaryDirectory(), 'saved.plan');
  await node.cli('plan', '-f', await createFolder([limit('d-new')]), '--prune-limits', 'd-*', '--out', file);
  await node.call('POST', '/v1/jobs', { body: job('d-job', { limits: { 'd-old': 1 } }) });

  const { error } = await node.cli('apply', '--plan', file, '--yes');

  assert.match(error, /limit d-old: it was not removed, because job d-job uses it/);
  assert.equal((await listStored('limits', 'd-')).length, 2);
});

test('a plan that extends a calendar does not warn that the stored calendar expires', async () => {
  await node.call('PUT', '/v1/calendars/f-days', { body: { closed: ['2020-12-25'] } });
  const root = await createFolder([calendar('f-days', '2120-12-25'), job('f-job', { calendars: ['f-days'] })]);

  const { code, error } = await node.cli('apply', '-f', root);

  assert.deepEqual([code, error], [0, '']);
});

test('`plan` succeeds with more new calendars than fit into one request', async () => {
  const names = Array.from({ length: 45 }, (_, index) => `e-${index}`);
  const root = await createFolder(names.flatMap((name) => [calendar(name, 'sun'), job(name, { calendars: [name] })]));

  const { out, error } = await node.cli('plan', '-f', root, '--json');

  assert.equal(JSON.parse(out).created, 90, error);
});

test('the plan operation validates the unsaved calendars and limits sent with the request', async () => {
  const bodies = [{ calendars: [{ name: 'a', closed: ['someday'] }] }, { limits: [{ name: 'a' }] }, { limits: 3 }];

  const replies = await Promise.all(
    bodies.map((body) => node.call('POST', '/v1/plan', { body: { jobs: [], ...body } })),
  );

  assert.deepEqual(
    replies.map(({ status }) => status),
    [400, 400, 400],
  );
});
