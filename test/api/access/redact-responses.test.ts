import assert from 'node:assert/strict';
import { OPERATION_ENTRIES } from '../../../src/api/operation-table.ts';
import { isAtLeast } from '../../../src/jobs/role.ts';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { markedCluster, SECRET } from '../marked-cluster.ts';

const QUERIES: Readonly<Record<string, string>> = {
  'run-search': 'text=password',
  preview: 'schedule=@daily',
  'queue-schedule-fires': 'key=ada',
  'queue-schedule-why': 'key=ada',
};

test('no read shows a viewer a marked secret', { slow: true }, async () => {
  const { call, ok, viewer, tasks, workflow, rootRun, backfill, batch } = await markedCluster();
  await ok('POST', '/v1/queues/mail/purge');
  const version = /"version":(\d+)/.exec((await call('GET', '/v1/jobs/dump/versions')).text)?.[1] ?? '';
  const ids = [workflow, rootRun, backfill, batch, version, ...tasks.flatMap(({ run, execution }) => [run, execution])];
  const [leaking, unanswered] = [new Set<string>(), new Set<string>()];

  for (const [name, { http, role }] of OPERATION_ENTRIES) {
    const paths = http.filter((route) => route.startsWith('GET ')).map((route) => route.slice(4));
    // The change stream never ends; `logs` covers events.
    if (paths.length === 0 || !isAtLeast('viewer', role) || name === 'events') continue;
    const withIds = paths.flatMap((path) => ids.map((id) => path.replace(':id', id)));
    unanswered.add(name);
    for (const url of new Set(withIds.flatMap((path) => ['dump', 'mail'].map((job) => path.replace(/:\w+/, job))))) {
      const { status, text } = await call('GET', `${url}?${QUERIES[name] ?? ''}`, undefined, {
        ...viewer,
        accept: 'text/event-stream',
      });
      if (status === 200) unanswered.delete(name);
      if (text.includes(SECRET)) leaking.add(name);
    }
  }

  assert.deepEqual({ leaking: [...leaking], unanswered: [...unanswered] }, { leaking: [], unanswered: [] });
  assert.equal(at(await ok('GET', `/v1/workflows/${workflow}`), 'inputs.db_password'), SECRET);
});

test("a runner sees no marked secret in a plan or a write's response, but its worker gets the real values", {
  slow: true,
}, async () => {
  const { call, runner, tasks, workflow, rootRun, backfill } = await markedCluster();

  for (const [url, body] of [
    ['/v1/plan', [{ name: 'dump', schedule: '@daily', command: 'true' }]],
    ['/v1/jobs/dump/run'],
    ['/v1/jobs/upload/take'],
    [`/v1/runs/${rootRun}/stop`],
    [`/v1/workflows/${workflow}/cancel`],
    [`/v1/backfills/${backfill}/cancel`],
  ] as const) {
    const { status, text } = await call('POST', url, body, runner);
    assert.ok(status < 300 && !text.includes(SECRET), `${url}: ${text}`);
  }

  const taskOf = (name: string) => tasks.find(({ job }) => job === name);
  assert.equal(at(taskOf('mail'), 'headers.x-api-token'), SECRET);
  assert.equal(at(taskOf('upload'), 'workflow.inputs.db_password'), SECRET);
});

test('a masked default cannot overwrite the real one, while placeholders and menus keep working', {
  slow: true,
}, async () => {
  const { call, ok, viewer } = await markedCluster();
  const job = { schedule: '@manually', command: 'true', inputs: { db_password: '***', sort_key: 'name|date' } };

  const refused = await call('PUT', '/v1/jobs/dump', job);
  await ok('PUT', '/v1/jobs/other', job);
  await ok('PUT', '/v1/jobs/other', job);

  assert.equal(at(refused.json, 'errors.0.field'), 'inputs.db_password');
  assert.equal(at((await call('GET', '/v1/jobs/other', undefined, viewer)).json, 'inputs.sort_key.default'), 'name');
});
