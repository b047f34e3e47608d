/** Holds that move between clusters. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { OLDEST_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { carillon } from '../cli/cli.ts';
import { type DevNodeOptions, startDevNode } from '../helpers/dev-node.ts';

async function start(t: TestContext, options: DevNodeOptions = {}) {
  const node = await startDevNode(options);
  t.after(() => node.stop());
  const cli = (line: string, input = '') => carillon(line.split(' '), { env: { CARILLON_URL: node.url }, input });
  return { ...node, cli };
}

test('an exported hold still holds runs, under a longer shared pause and at a held level', async (t) => {
  const source = await start(t);
  for (const name of ['alone', 'labelled']) {
    await source.cli(`job put --name ${name} --schedule @manually --command true --label team=${name}`);
    await source.call('POST', `/v1/jobs/${name}/pause?hold=true&until=1h`);
  }
  await source.cli('job pause --label team=labelled');
  const { text: exported } = await source.call('GET', '/v1/jobs?consistent=true');

  for (const args of [[], ['--hold-feature-level', String(OLDEST_LEVEL)]]) {
    const target = await start(t, { args });
    assert.equal((await target.cli('job put -', exported)).code, 0);
    await target.cli('job resume --label team=labelled');

    for (const name of ['alone', 'labelled']) {
      const { body } = await target.call('POST', `/v1/jobs/${name}/run?wait=false`);
      assert.equal(Object(body['run']).state, 'pending', `${name} ${args}`);
      assert.equal(typeof Object(body['paused']).until, 'string');
    }
  }
});
