/** An open incident that was stored before level 17 has no `openedMs` and no variant. It keeps its key and its jobs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { groupIdOf } from '../../src/scheduler/state/failures/error-groups.ts';
import { level17Error } from '../../src/scheduler/state/failures/level-17-errors.ts';
import { Scene } from './scene.ts';

const refused = (host: string) => `psql: connection to "${host}" failed`;

/** Stores such an incident, as it is after its first message. */
async function storeUndivided(scene: Scene, names: readonly string[], cause: string) {
  const attempt = { state: 'failed', reason: cause, exitCode: null, signal: null, outputTail: '' };
  const id = groupIdOf(level17Error(attempt, attempt).pattern);
  const { nowMs } = scene.cluster;
  const incident = {
    key: `error ${id}`,
    kind: 'failed-run',
    sinceMs: nowMs,
    summary: '',
    cause,
    zone: 'UTC',
  } as const;
  const tracked = {
    incident: { ...incident, jobs: names.length, names, count: names.length },
    ...{ unsent: null, changedMs: nowMs, toldMs: nowMs, updates: 0, relapses: 0 },
    ...{ isAcknowledged: false, goneMs: null, isResolved: false },
  };
  await scene.submit({
    type: 'report-incidents',
    recipient: 'ann@example.org',
    writes: [{ key: incident.key, revision: 0, tracked }],
    reports: [],
  });
}

const SUBSCRIBED = { notify: { on: ['incident'], to: ['ann@example.org'] } };

test('the jobs of an incident without a variant stay together, and a later variant is separate', async () => {
  const scene = await Scene.start({ receivers: {} });
  for (const name of ['staging', 'payroll']) await scene.failingJob(name, refused(name), SUBSCRIBED);
  await storeUndivided(scene, ['staging', 'payroll'], `exit code 1: ${refused('staging')}`);

  for (let run = 0; run < 3; run += 1) await scene.runWith(refused('payroll'), 'payroll').then(() => scene.pass(2));
  await scene.failingJob('shop', refused('shop'), SUBSCRIBED);
  await scene.pass(1);
  await scene.failingJob('report', refused('staging'), SUBSCRIBED);
  await scene.pass(7);

  assert.deepEqual(
    scene.changes('ann@example.org').map(({ change, names }) => `${change} ${names}`),
    ['opened shop', 'updated report,staging,payroll'],
  );
});
