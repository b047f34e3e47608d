import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { spawnCarillon } from '../cli/cli.ts';
import { startDevNode } from '../helpers/dev-node.ts';

const node = await startDevNode();
after(() => node.stop());

const cli = (line: string, input = '') => spawnCarillon([...line.split(' '), '--url', node.url], { input });

test('a secret that is too short to be masked is stored only on request', async () => {
  const refused = await cli('secret set pin', '4711');
  const before = await cli('secret list');
  const stored = await cli('secret set pin --unmasked', '4711');

  assert.equal(refused.code, 125);
  assert.match(refused.error, /cannot be masked.*--unmasked/s);
  assert.doesNotMatch(refused.error, /4711/);
  assert.doesNotMatch(before.out, /pin/);
  assert.equal(stored.code, 0);
});

test('a secret that a job uses is deleted only by force', async () => {
  await cli('secret set db', 'correct horse');
  assert.equal((await cli('job add dump --command true --env PASSWORD=secret:db')).code, 0);

  const refused = await cli('secret delete db');
  const before = await cli('secret list');
  const forced = await cli('secret delete db --force');

  assert.equal(refused.code, 125);
  assert.match(refused.error, /secret db is used by dump.*--force/s);
  assert.match(before.out, /^db /m);
  assert.equal(forced.code, 0);
  assert.doesNotMatch((await cli('secret list')).out, /^db /m);
});
