/** The CLI sends API requests through its session's `ask` function, which these tests replace. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Backup, BackupContents } from '../../../../src/backup/backup-file.ts';
import { contentsText } from '../../../../src/cli/commands/backup/backup-text.ts';
import { restoreJobs } from '../../../../src/cli/commands/backup/restore-jobs.ts';
import type { Session } from '../../../../src/cli/commands/common/session.ts';
import type { ClientCall } from '../../../../src/client/client.ts';
import { EMPTY_META } from '../../../../src/scheduler/state/core/state.ts';
import { encodeRow } from '../../../../src/scheduler/state/model/row-bytes.ts';

test('restoring a limit without a rate removes the existing rate', async () => {
  const requests: ClientCall[] = [];
  const limits = [
    { name: 'db', units: 2, used: 0, rate: '5/minute' },
    { name: 'mail', units: 2, used: 0 },
  ];
  const ask = async (call: ClientCall) => {
    requests.push(call);
    return { status: 200, header: () => undefined, text: JSON.stringify(call.operation === 'limits' ? limits : []) };
  };
  const session = { ask, isJson: true, print: () => {}, note: () => {}, warn: () => {} } as unknown as Session;
  const meta = { ...EMPTY_META, limits: ['db', 'mail'].map((name) => ({ name, units: 3, used: 0 })) };
  async function* rows() {
    yield [{ key: 'meta', value: encodeRow(meta) }];
  }

  await restoreJobs(session, { rows } as unknown as Backup, { isReplacing: true });

  assert.deepEqual(
    requests.filter(({ operation }) => operation === 'limit-set').map(({ query }) => query),
    [
      { units: '3', rate: 'none' },
      { units: '3', rate: 'none' },
    ],
  );
});

test('a jobs-only backup and restore both report the queue schedules that they omit', async () => {
  const warnings: string[] = [];
  const ask = async () => ({ status: 200, header: () => undefined, text: '[]' });
  const session = { ask, note: () => {}, warn: (text: string) => warnings.push(text) } as unknown as Session;
  const row = { key: 'meta', value: Buffer.from(encodeRow({ ...EMPTY_META, scheduledQueues: 2 })).toString() };
  const contents = new BackupContents();

  contents.add([
    { type: 'head', head: { isJobsOnly: true, loggedMs: 0 } as Backup['head'] },
    { type: 'row', row },
  ]);
  const backup = { rows: () => [[row]] } as unknown as Backup;
  await restoreJobs(session, backup, {});

  await assert.rejects(restoreJobs(session, backup, { hasSchedules: true }), /only a full backup/);
  assert.match(contentsText(contents), /omits +the schedules of 2 queues/);
  assert.match(warnings.join(), /omits the schedules of 2 queues/);
});
