/** The reads that skip successes rely on the history, so they must also hold for what released builds have stored. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DiskReader } from '../../src/api/state/disk-reader.ts';
import { loadFormat1Replayer, loadLevel17Replayer } from '../../src/migrations/replayers.ts';
import { compareWithFullReads } from '../api/selection/failure-reads.ts';
import { convertedStorage } from './conversion-hash.ts';
import { readLogs, replay } from './replay.ts';

for (const build of ['a339be8', '5c8facfa', 'b9ba543a-simulated', 'b4f45f00', 'a4a1ec50', '841d5fd0'])
  test(`the indexes find the same failures as a full scan in the data of ${build}`, async () => {
    const isFormat1 = build === 'a339be8' || build === '5c8facfa';
    const machine = isFormat1 ? loadFormat1Replayer() : loadLevel17Replayer();
    let matches = 0;

    for (const log of readLogs(build)) {
      const indexes = [log.hashes[log.hashes.length >> 1]?.index, log.hashes.at(-1)?.index];
      // Halfway through these releases' second logs, a restore has loaded only some of the rows.
      if (build === 'a4a1ec50' || build === '841d5fd0') indexes.shift();
      await replay(machine, log, {
        async onMatch(checkpoint) {
          if (!indexes.includes(checkpoint.index)) return;
          const storage = await (isFormat1 ? convertedStorage(checkpoint) : checkpoint.flushedStorage());
          matches += await compareWithFullReads(new DiskReader(() => storage));
        },
      });
    }

    assert.ok(matches > 0);
  });
