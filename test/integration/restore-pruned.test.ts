import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { startNodeWithPast } from '../helpers/node-past.ts';

test('the printed commands undo `apply --prune`, and run the times that passed meanwhile', async (t) => {
  const folder = await temporaryDirectory();
  const node = await startNodeWithPast({ args: ['--backup-dir', join(folder, 'backups'), '--backup-continuous'] });
  t.after(() => node.stop());
  const cli = async (line: string): Promise<string> => {
    const { code, out, error } = await node.cli(...line.split(' '));
    assert.equal(code, 0, error);
    return out + error;
  };
  for (const [name, schedule] of Object.entries({ a: '@every 1s', b: '@yearly' }))
    await node.call('POST', '/v1/jobs', { body: { name, schedule, command: 'true', metadata: { team: 'db' } } });
  await writeFile(join(folder, 'jobs.json'), '[]');

  const pruned = await cli(`apply -f ${join(folder, 'jobs.json')} --prune --label team=db --yes`);
  await sleep(1_000);
  const restored = await cli(/to undo this: carillon (.*)/.exec(pruned)?.[1] ?? assert.fail(pruned));
  const [, count, backfill = ''] =
    /(\d+) scheduled times? passed while job a.*: carillon (.*)/.exec(restored) ?? assert.fail(restored);

  assert.match(restored, /job b is restored/);
  assert.match(restored, /resume the job, then backfill/);
  await cli('job resume a');
  assert.equal((await cli(backfill)).match(/succeeded/g)?.length, Number(count));
});
