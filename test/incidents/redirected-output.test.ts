import assert from 'node:assert/strict';
import { test } from 'node:test';
import { failureCause } from '../../src/jobs/runs/failure-cause.ts';
import { BOTH_RECEIVERS, Scene } from './scene.ts';

const reason = 'exit status 1, output redirected to /dev/null';

test('incidents and problems say where the output went, which is not a shared cause', async () => {
  const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
  scene.cluster.fateOf = () => ({ runMs: 10, outcome: 'failed', outputBytes: 0, reason });

  for (const name of ['a', 'b', 'c']) {
    await scene.job({}, name);
    await scene.run(name);
  }
  await scene.pass(2);

  const causes = Array(3).fill('exit code 1, output redirected to /dev/null');
  assert.deepEqual(
    scene.open().map(({ cause }) => cause),
    causes,
  );
  assert.deepEqual(
    (await scene.problems()).map(({ cause, shared_cause }) => shared_cause ?? cause),
    causes,
  );
});

test('where the output went is not part of an error group', () => {
  const attempt = { state: 'failed', reason, exitCode: 1, signal: null, outputTail: '' };

  assert.deepEqual(failureCause(attempt, attempt), { ending: 'exit code 1', error: 'exit code 1' });
});
