/** A new or returning error group reopens an acknowledged problem. */

import assert from 'node:assert/strict';
import type { Attention } from '../../../src/api/problems/schemas.ts';
import type { AttentionKind } from '../../../src/jobs/attention.ts';
import { RECENT_GROUPS_MAX } from '../../../src/scheduler/state/failures/new-errors.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { test } from '../../helpers/slow.ts';
import { workflowFixture } from '../workflow-fixture.ts';

const FIELDS = {
  'failing-attempts': { retries: 100, retry: { delay: '1h' } },
  'unretried-failures': { retries: 0 },
  'failed-run': { retries: 0, keep_failures_for: '0s', keep_runs: 1 },
} as const satisfies Partial<Record<AttentionKind, object>>;

/** The problem has been notified, and is acknowledged. Each run fails with its payload as the error. */
async function acknowledged(kind: keyof typeof FIELDS, errors: readonly string[]) {
  const { cluster, ok } = await workflowFixture({ other: {} });
  cluster.fateOf = ({ config }) => {
    const output = Buffer.from(String(config['payload']), 'base64').toString();
    return { runMs: 0, outcome: 'failed', output, outputBytes: output.length };
  };
  const post = async (url: string, body?: object): Promise<void> => {
    await ok('POST', url, body);
    await cluster.runFor(1_000);
  };
  const fail = (...texts: readonly string[]) =>
    post('/v1/jobs/sms/runs', { runs: texts.map((payload) => ({ payload, headers: { error: payload } })) });
  const status = () =>
    [...cluster.replica.rows().values()].flatMap((row) => (row.type === 'status' && row.errorCount > 0 ? row : []))[0];
  const isOpen = async () => {
    const { items } = (await ok('GET', '/v1/attention?job=sms')) as Attention;
    return (items.find((item) => item.kind === kind) ?? assert.fail(`no ${kind}`)).taken === undefined;
  };
  await ok('PUT', '/v1/queues/sms', { command: 'send', ...FIELDS[kind] });
  await fail(...errors);
  await cluster.runFor(10_000);
  const uid = cluster.state.get(keys.name('sms'))?.uid ?? '';
  const intent = { type: 'note-attention', notes: [{ uid, kind, text: 'fails' }] } as const;
  await cluster.settled(cluster.context.backend.submit({ requestId: 'note', bodyHash: '', intent }));
  await post(`/v1/jobs/sms/take?kind=${kind}`);
  return { cluster, post, fail, isOpen, status };
}

const BAD = Array<string>(5).fill('bad address');

for (const kind of ['failing-attempts', 'unretried-failures', 'failed-run'] as const) {
  test(`another error reopens ${kind} and lets it be notified again, until the next acknowledgement`, {
    slow: true,
  }, async () => {
    const { post, fail, isOpen, status } = await acknowledged(kind, BAD);
    await fail('bad address');
    assert.deepEqual([await isOpen(), status()?.told?.attention], [false, [kind]]);

    await fail('refused');
    assert.deepEqual([await isOpen(), status()?.told?.attention], [true, []]);

    await post(`/v1/jobs/sms/take?kind=${kind}`);
    await fail('refused');
    assert.equal(await isOpen(), false);
    await post('/v1/jobs/sms/take?maintenance=true');
    await fail('timeout');
    assert.equal(await isOpen(), false);
  });
}

for (const [kind, action] of [
  ['failing-attempts', 'cancel'],
  ['unretried-failures', 'discard'],
] as const)
  test(`a returning error reopens ${kind}`, {
    slow: true,
  }, async () => {
    const { cluster, post, fail, isOpen } = await acknowledged(kind, [...BAD, 'refused']);
    await fail('refused');
    await post(`/v1/runs/${action}?job=sms&header=error=refused`);
    cluster.crash(cluster.server);
    cluster.jump(600_000);
    await cluster.start();
    await post('/v1/runs/now?job=sms');
    const before = await isOpen();

    await fail('refused');

    assert.deepEqual([before, await isOpen()], [false, true]);
  });

test('attempts whose errors all differ can be acknowledged, with a bounded row', { slow: true }, async () => {
  const errors = Array.from({ length: RECENT_GROUPS_MAX + 10 }, (_, index) => `status ${400 + index}`);
  const { fail, isOpen, status } = await acknowledged('failing-attempts', errors);

  await fail('status 500', 'status 501');

  assert.deepEqual([await isOpen(), status()?.trend?.groups?.length], [false, RECENT_GROUPS_MAX]);
});

for (const kind of ['failing-attempts', 'failed-run', 'unretried-failures'] as const)
  test(`a status, but no date or temporary name, reopens ${kind}`, {
    slow: true,
  }, async () => {
    const first = 'Thu Dec 31 03:00:01 tmp.aXbQzk: server replied 404';
    const [dated, status] = ['Fri Jan 1 03:00:02 tmp.Pq3ErtUv1x: server replied 404', first.replace('404', '503')];
    const { fail, isOpen } = await acknowledged(kind, Array<string>(5).fill(first));

    await fail(dated);
    assert.equal(await isOpen(), false);
    await fail(status);
    assert.equal(await isOpen(), true);
  });
