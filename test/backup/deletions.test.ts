import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RecentLoss } from '../../src/backup/deletions.ts';
import { silentLog } from '../../src/base/telemetry.ts';
import { VirtualClock } from '../base/virtual-clock.ts';

test('deleted backups are reported for an hour', () => {
  const clock = new VirtualClock(0);
  const loss = new RecentLoss({ clock, log: silentLog });

  loss.record('2 scheduled backups');
  clock.advance(59 * 60_000);
  assert.match(loss.text ?? '', /disappeared.*2 scheduled backups/);
  clock.advance(60_000);

  assert.equal(loss.text, undefined);
});
