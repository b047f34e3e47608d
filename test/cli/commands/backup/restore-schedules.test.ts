import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Backup } from '../../../../src/backup/backup-file.ts';
import { CodedError } from '../../../../src/base/errors.ts';
import { restoreSchedules } from '../../../../src/cli/commands/backup/restore-schedules.ts';
import type { Session } from '../../../../src/cli/commands/common/session.ts';
import { RetryPolicy } from '../../../../src/client/retry.ts';
import { encodeRow } from '../../../../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../../../src/scheduler/state/model/rows.ts';
import type { ScheduleRow } from '../../../../src/scheduler/state/model/schedule-rows.ts';

test('a restore reports invalid schedules and past @at times, and saves the rest', async () => {
  const saved: string[] = [];
  const warnings: string[] = [];
  const ask = async ({ body }: { body: string }) => {
    if (body.includes('"bad"')) throw new CodedError('invalid', 'bad payload');
    saved.push(...(JSON.parse(body) as { schedules: { key: string }[] }).schedules.map(({ key }) => key));
  };
  const session = {
    ask,
    retryPolicy: new RetryPolicy({ signal: new AbortController().signal }),
    print: () => {},
    warn: (text: string) => warnings.push(text),
  } as unknown as Session;
  const queue = { uid: '0-7', job: { name: 'report' } };
  const rows = (
    [
      ['a', '@daily', 0],
      ['bad', '@daily', 0],
      ['fired', '@at 2020-01-01T00:00:00Z', null],
      ['future', '@at 2090-01-01T00:00:00Z', Date.UTC(2090, 0)],
      ['passed-since', '@at 2021-01-01T00:00:00Z', Date.UTC(2021, 0)],
    ] as const
  ).map(([key, schedule, nextMs]) => ({
    key: keys.schedule(queue.uid, key),
    value: encodeRow({
      type: 'schedule',
      key,
      timing: { schedule },
      zone: 'Asia/Tokyo',
      nextMs,
      fires: [],
    } as unknown as ScheduleRow),
  }));

  const restoring = restoreSchedules(
    session,
    { rows: () => [rows] } as unknown as Backup,
    () => queue as unknown as JobRow,
    true,
  );

  await assert.rejects(restoring, /1 queue schedule could not be restored/);
  assert.deepEqual(saved, ['a', 'future']);
  assert.deepEqual(warnings, [
    'queue report: schedule "passed-since" (@at 2021-01-01T00:00:00Z) had not run at the time of the backup: enqueue its run unless it has run since',
    'queue report: bad payload',
    'omitted 2 @at schedules whose time has passed',
  ]);
});
