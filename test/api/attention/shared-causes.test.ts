/** Problems of several jobs are grouped by their cause. */
import assert from 'node:assert/strict';
import type { Attention } from '../../../src/api/problems/schemas.ts';
import { sharedCausesText } from '../../../src/cli/commands/run/attention-text.ts';
import { placementCauseOf } from '../../../src/jobs/problems/placement-cause.ts';
import { sharedCauseOf } from '../../../src/jobs/problems/shared-cause.ts';
import type { WaitContext } from '../../../src/jobs/runs/describe-wait.ts';
import { test } from '../../helpers/slow.ts';
import { workflowFixture } from '../workflow-fixture.ts';

test('an error is a shared cause only if it says more than how the run ended', () => {
  const keyOf = (cause: string) => sharedCauseOf({ kind: 'failed-run', cause, errorId: 'ab' });

  assert.equal(keyOf('exit code 1: db1: connection refused'), 'error ab');
  for (const bare of ['', 'exit code 1', 'ended by SIGKILL', 'timed out', 'other errors'])
    assert.equal(keyOf(bare), undefined, bare);
});

test('missed times and backlogs share every shortage of nodes and every outage, but not a missing worker', () => {
  const lack = { matching: 0, full: 0, drained: 0 };
  const base = { lack, tags: null, nodes: [] };
  const cases: readonly (readonly [string | undefined, Partial<WaitContext>])[] = [
    ['no-nodes', {}],
    ['tags role=db zone=eu', { tags: { zone: 'eu', role: 'db' } }],
    ['worker-tags role=db', { tags: { role: 'db' }, executor: 'worker' }],
    ['no-executor', { lack: { ...lack, matching: 3, incapable: 3 } }],
    ['drained', { lack: { ...lack, matching: 4, incapable: 3, drained: 1 } }],
    ['full-disks', { lack: { ...lack, matching: 1, full: 1, diskFull: 1 } }],
    ['no-slots', { lack: { ...lack, matching: 2, full: 1, drained: 1 } }],
    ['pinned a1', { node: 'a1' }],
    ['limit db', { limits: [{ name: 'db', holders: [] }] }],
    [undefined, { executor: 'worker', lack: { ...lack, matching: 1, incapable: 1 } }],
  ];

  for (const [key, context] of cases) {
    assert.equal(placementCauseOf('no-target', { ...base, ...context }), key);
    assert.equal(placementCauseOf('', { ...base, ...context, blocker: 'node' }), key);
  }
  assert.deepEqual(
    ['window-passed', 'restored', 'shed', 'overlap', 'parents'].map((reason) => placementCauseOf(reason, base)),
    ['outage', 'restore', 'overload', undefined, undefined],
  );
  assert.equal(sharedCauseOf({ kind: 'missed', cause: '', placement: 'no-nodes', lostNode: 'a1' }), 'agent-down a1');
});

test('a shared cause counts the jobs beyond the page, but none that is out of scope or acknowledged', {
  slow: true,
}, async () => {
  const job = (role: string) => ({ schedule: '@every 1m', start_within: '5s', tags: { role } });
  const victims = Array.from({ length: 60 }, (_, at) => [`report-${at}`, job('db')]);
  const { cluster, ok } = await workflowFixture({ ...Object.fromEntries(victims), unrelated: job('gpu') });
  await cluster.runFor(80_000);
  await ok('POST', '/v1/jobs/report-0/take?kind=missed');

  const attention = (await ok('GET', '/v1/attention?limit=2')) as Attention;
  const listing = cluster.context.backend.attention.list({
    ...{ job: undefined, metadata: {}, limit: 1, isGrouped: true },
    fits: ({ name }) => ['report-7', 'report-8'].includes(name),
  });
  const scoped = await cluster.settled(listing);

  assert.deepEqual(
    attention.causes?.map(({ key, jobs, names }) => [key, jobs, names.length]),
    [['tags role=db', 59, 50]],
  );
  assert.equal(attention.items[0]?.shared_cause, 'tags role=db');
  assert.match(sharedCausesText(attention, 0), /^no node matched the tag role=db +59 +missed scheduled times /m);
  assert.deepEqual(
    scoped.causes.map(({ jobs, names }) => [jobs, names]),
    [[2, ['report-7', 'report-8']]],
  );
});
