/**
 * The replayers must produce the rows that each release produced. So must today's `apply` at the previous release's level,
 * because servers of both builds apply the same entries during an upgrade. If it does not, a change lacks its `hasFeature` guard.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { loadFormat1Replayer, loadLevel17Replayer } from '../../src/migrations/replayers.ts';
import { apply } from '../../src/scheduler/state/apply.ts';
import { State } from '../../src/scheduler/state/core/state.ts';
import { decodeCommand } from '../../src/scheduler/state/model/command.ts';
import { buildMutant } from '../helpers/mutant-build.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { conversionHash } from './conversion-hash.ts';
import { readLogs, replay, type StateMachine } from './replay.ts';

const [format1, level17] = [loadFormat1Replayer(), loadLevel17Replayer()];

/** By build, log and entry: the row hash that b9ba543a gives when it converts the state after that entry. */
const CONVERSIONS: Record<string, Record<number, number>[]> = JSON.parse(
  readFileSync(join(projectRoot(), 'test/released/b9ba543a/conversions.json'), 'utf8'),
);
const PREVIOUS_RELEASE_LOGS = readLogs('997759ef7');
const FORMAT_2_LOGS = ['b9ba543a', 'b9ba543a-simulated', '887c6b13', 'b4f45f00', 'a4a1ec50', '841d5fd0'].flatMap(
  readLogs,
);

for (const build of ['a339be8', 'b34cc85', '0bc3d6cc', '9c52d5a6', '5c8facfa']) {
  test(`the Raft logs of ${build} produce that build's rows in the format-1 replayer, which convert as in b9ba543a`, async () => {
    for (const [position, log] of readLogs(build).entries()) {
      const expected = CONVERSIONS[build]?.[position] ?? assert.fail(`${log.source} has no recorded conversion`);
      const actual: Record<number, number> = {};

      await replay(format1, log, {
        async onMatch(checkpoint) {
          if (checkpoint.index in expected) actual[checkpoint.index] = await conversionHash(checkpoint);
        },
      });

      assert.deepEqual(actual, expected, `${log.source}: the converted rows differ`);
    }
  });
}

for (const log of [...FORMAT_2_LOGS, ...PREVIOUS_RELEASE_LOGS])
  test(`the 0.17 replayer produces the released rows from the Raft log of ${log.source}`, async () => {
    await replay(level17, log);
  });

for (const log of PREVIOUS_RELEASE_LOGS)
  test(`from level 17 on, today's state machine produces the released rows from the Raft log of ${log.source}`, async () => {
    const machine: StateMachine = { apply, decodeCommand, openState: (storage) => new State(storage) };

    const applied = await replay(level17, log, { successor: { level: 17, machine } });

    assert.ok(applied > 0 && applied < log.entries.length, `it applied ${applied} of ${log.entries.length} entries`);
  });

test('the replay detects a planted change to apply, unless a newer feature level guards it', async () => {
  const to = `$& if (command?.type === 'finish' && state.meta.featureLevel >= apply.plantedLevel)
    state.put('planted', { type: 'name', uid: String(entry.index) });`;
  const folder = await buildMutant({ file: 'scheduler/state/apply.js', from: /export function apply\(.*\) \{/, to });
  const load = (file: string) => import(pathToFileURL(join(folder, 'scheduler/state', file)).href);
  const [mutant, { State }] = await Promise.all([load('apply.js'), load('core/state.js')]);
  const machine: StateMachine = { apply: mutant.apply, decodeCommand, openState: (storage) => new State(storage) };
  const replayFrom = async (level: number): Promise<void> => {
    mutant.apply.plantedLevel = level;
    for (const log of PREVIOUS_RELEASE_LOGS) await replay(level17, log, { successor: { level: 17, machine } });
  };

  await assert.rejects(replayFrom(17), /the rows differ after entry \d+ \(.*finish/);
  await replayFrom(18);
});
