import assert from 'node:assert/strict';
import { noteUndo } from '../../../../src/cli/commands/job/delete.ts';
import { noteUndo as notePurgeUndo } from '../../../../src/cli/commands/queues/purge.ts';
import { test } from '../../../helpers/slow.ts';
import { virtualCli } from '../../virtual-cli.ts';

const SLOW = { slow: true } as const;

test('a pause warns that enqueued runs still start, unless the job holds them', SLOW, async () => {
  for (const onPause of ['run', 'hold']) {
    const { cli } = await virtualCli({ on_pause: onPause });

    const { error } = await cli('job pause mail');

    assert.equal(/newly enqueued runs still start/.test(error), onPause === 'run', error);
  }
});

test('a deletion offers an undo only with an archive', async () => {
  const notesWith = async (cluster: object): Promise<readonly string[]> => {
    const notes: string[] = [];
    const ask = async () => ({ text: JSON.stringify(cluster) });
    await noteUndo({ ask, note: (text: string) => notes.push(text), where: '' } as never, 'mail');
    return notes;
  };

  assert.deepEqual(await notesWith({ archive: '/backups' }), [
    'to undo this: carillon restore /backups --job mail --merge',
  ]);
  assert.deepEqual(await notesWith({}), []);
});

test('a purge that deletes payloads offers only the undo from the archive', async () => {
  const notes: string[] = [];
  const ask = async () => ({ text: JSON.stringify({ archive: '/backups' }) });
  const purge = { name: 'mail', runs: 3, done: true, deletes_payloads: true, started_at: '2027-01-02T03:00:00.5Z' };

  await notePurgeUndo({ ask, note: (text: string) => notes.push(text), where: '' } as never, purge as never);

  assert.deepEqual(notes, ['to undo this: carillon restore /backups --job mail --as-of 2027-01-02T03:00:00.499Z']);
});
