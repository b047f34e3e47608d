/** A `backup-dir` that outlives its cluster: through recoveries, a lost disk and a restore. */
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { test } from 'node:test';
import { carillon, type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';

const backedUp = (node: DevNode): Promise<true> =>
  until('the node has taken a backup', async () => /backup \S+ is in/.test(node.log()) || undefined);

async function findings(node: DevNode): Promise<string> {
  const { out } = await node.cli('doctor');
  return out
    .split('\n')
    .filter((line) => /^ *\w+ +backups /.test(line))
    .join('\n')
    .trim();
}

test('recoveries inherit backups, an empty start reports them, and a restore leaves them to the operator', async (t) => {
  const store = await temporaryDirectory();
  const args = ['--backup-dir', store, '--backup-keep', '1', '--backup-every', '8760h'];
  const list = async (): Promise<{ file: string; cluster_uuid: string }[]> =>
    JSON.parse((await carillon(['backup', 'list', store, '--json'])).out);
  let node = await startDevNode({ args });
  t.after(() => node.stop());
  await node.call('PUT', '/v1/queues/invoices', { body: {} });
  await backedUp(node);
  const [old] = await list();
  assert.ok(old !== undefined);

  for (const _recovery of [1, 2]) {
    await node.stop();
    const recovered = await carillon(['cluster', 'recover', '--data-dir', node.directory]);
    assert.equal(recovered.code, 0, recovered.error);
    node = await startDevNode({ args, directory: node.directory });
    assert.match(await findings(node), /^ok/);
  }
  await node.stop();
  node = await startDevNode({ args });
  assert.match(await findings(node), /^failed .*started empty/im);
  assert.match(node.log(), /started empty/);
  assert.equal((await node.cli('restore', old.file)).code, 0);
  await backedUp(node);

  const [own, kept] = await list();
  assert.deepEqual(kept, old);
  assert.match(
    (await node.cli('backup', 'list', store)).out,
    new RegExp(`UUID.*${own?.cluster_uuid}.*${old.cluster_uuid}`, 's'),
  );
  await until(
    'only a leftover is reported',
    async () => /^warning .*1 backup/i.test(await findings(node)) || undefined,
  );
  await rm(old.file);
  await until('the warning is gone', async () => /^ok/.test(await findings(node)) || undefined);
});
