/** Whatever a feature level gates either takes effect, or the caller is told that the hold prevents it. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { levelOf } from '../../src/base/features.ts';
import { KNOWN_LEVEL, OLDEST_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { GATED_FIELDS, GATED_REQUESTS } from '../helpers/gated-features.ts';
import { type HeldNode, JOB_WRITE_PATHS, startHeldNode } from '../helpers/held-node.ts';

const HOLD = /feature level \d+: hold-feature-level is set on dev/;

for (let level = OLDEST_LEVEL; level <= KNOWN_LEVEL; level += 1) {
  test(`with feature level ${level} held`, async (t) => {
    const node = await startHeldNode(t, level);

    for (const [path, write] of Object.entries(JOB_WRITE_PATHS))
      await t.test(`a gated job field is stored through ${path}, or the hold is named`, async () => {
        for (const [feature, fields] of GATED_FIELDS) {
          const name = `${path}-${feature}`.toLowerCase().replace(/\W+/g, '-');
          const told = await write(node, { name, schedule: '@manually', command: 'true', targets: 1, ...fields });

          assert.equal(HOLD.test(told), level < levelOf(feature), `${feature}: ${told}`);
          if (level < levelOf(feature)) continue;
          const { body } = await node.call('GET', `/v1/jobs/${name}?consistent=true`);
          for (const [field, value] of Object.entries(fields)) assert.deepEqual(body[field], value, `${name}: ${told}`);
        }
      });

    // Only HTTP can carry a query together with a job document.
    for (const [feature, call] of GATED_REQUESTS)
      await t.test(`a request that needs ${feature}`, async () => {
        const told = await node.overHttp(call);

        assert.equal(HOLD.test(told), level < levelOf(feature), told);
      });

    if (level === OLDEST_LEVEL) await t.test('previews name the hold, and apply names it once', () => preview(node));
  });
}

async function preview(node: HeldNode): Promise<void> {
  const body = JSON.stringify({ name: 'files', schedule: '@manually', command: 'true', errexit: true });
  const file = join(await temporaryDirectory(), 'job.json');
  await writeFile(file, body);

  assert.match(await node.overHttp({ operation: 'check', body }), HOLD);
  // The second apply stores nothing new.
  for (const command of ['plan', 'apply', 'apply']) {
    const { error } = await node.cli(command, '-f', file);
    assert.equal(error.split(HOLD).length - 1, 1, `${command}: ${error}`);
  }
}
