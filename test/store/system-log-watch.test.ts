import assert from 'node:assert/strict';
import { cp, mkdir, mkdtemp, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Clock } from '../../src/base/clock.ts';
import { watchLog } from '../../src/store/system-log-watch.ts';
import { segmentPath } from '../../src/store/system-segment.ts';

/** Changes the log's folder between two polls. */
async function isLostAfter(change: (log: string) => Promise<void>): Promise<boolean> {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-test-'));
  const log = join(directory, 'log.journal');
  await mkdir(log);
  await writeFile(segmentPath(log, 1), '');
  const errors: Error[] = [];
  await new Promise<() => Promise<void>>((resolve, reject) => {
    let polls = 0;
    const after: Clock['after'] = (_delayMs, poll) => {
      polls += 1;
      if (polls === 1)
        change(log).then(() => {
          poll();
          resolve(stop);
        }, reject);
      return { cancel() {} };
    };
    const stop = watchLog(directory, { now: () => 0, monotonic: () => 0, after }, (error) => errors.push(error));
  }).then((stop) => stop());
  await rm(directory, { recursive: true });
  return errors.length > 0;
}

test('a log is lost if its segments are deleted', async () => {
  assert.equal(await isLostAfter((log) => rm(segmentPath(log, 1))), true);
});

test('a moved log is lost if a copy takes its place, but not if a link leads to it', async () => {
  const move = (log: string): Promise<void> => rename(log, `${log}.old`);

  assert.equal(await isLostAfter((log) => move(log).then(() => cp(`${log}.old`, log, { recursive: true }))), true);
  assert.equal(await isLostAfter((log) => move(log).then(() => symlink(`${log}.old`, log))), false);
});
