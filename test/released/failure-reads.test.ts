/** The reads that skip successes rely on the history, so they must also hold for what released builds have stored. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DiskReader } from '../../src/api/state/disk-reader.ts';
import { packageFile } from '../../src/base/process/system-package.ts';
import { apply } from '../../src/scheduler/state/apply.ts';
import { State } from '../../src/scheduler/state/core/state.ts';
import { decodeCommand } from '../../src/scheduler/state/model/command.ts';
import type { Storage } from '../../src/store/storage.ts';
import { compareWithFullReads } from '../api/selection/failure-reads.ts';
import { convertedStorage } from './conversion-hash.ts';
import { type Checkpoint, readLogs, replay } from './replay.ts';

const { loadStateMachine } = await import(packageFile('dist/format-1/server.js'));

for (const build of ['a339be8', '5c8facfa', 'b9ba543a-simulated', 'b4f45f00', 'a4a1ec50', '841d5fd0'])
  test(`the indexes find the same failures as a full scan in the data of ${build}`, async () => {
    const isFormat1 = build === 'a339be8' || build === '5c8facfa';
    const machine = isFormat1 ? await loadStateMachine() : { apply, State, decodeCommand };
    let matches = 0;

    for (const log of readLogs(build)) {
      const indexes = [log.hashes[log.hashes.length >> 1]?.index, log.hashes.at(-1)?.index];
      // Halfway through these releases' second logs, a restore has loaded only some of the rows.
      if (build === 'a4a1ec50' || build === '841d5fd0') indexes.shift();
      await replay(machine, log, async (checkpoint) => {
        if (!indexes.includes(checkpoint.state.meta.appliedIndex)) return;
        const storage = isFormat1 ? await convertedStorage(checkpoint) : flushedStorage(checkpoint);
        matches += await compareWithFullReads(new DiskReader(() => storage));
      });
    }

    assert.ok(matches > 0);
  });

function flushedStorage({ state, clock }: Checkpoint): Storage {
  state.flush(assert.ifError);
  clock.advance(1_000);
  return {
    get: (key) => state.storage.get(key),
    scan(range, done) {
      state.storage.scan(range, done);
      clock.advance(0);
    },
  } as Storage;
}
