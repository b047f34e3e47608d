/**
 * During an upgrade, servers of two builds apply the same entries and must produce the same rows. If a replay fails, a
 * change to `apply` lacks its `hasFeature` guard. Each server also converts its own state to data format 2, with code
 * that the current state machine shares, so the converted rows must not change either.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { packageFile } from '../../src/base/process/system-package.ts';
import { apply } from '../../src/scheduler/state/apply.ts';
import { State } from '../../src/scheduler/state/core/state.ts';
import { decodeCommand } from '../../src/scheduler/state/model/command.ts';
import { buildMutant } from '../helpers/mutant-build.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { conversionHash } from './conversion-hash.ts';
import { readLogs, replay, type StateMachine } from './replay.ts';

const { loadStateMachine } = await import(packageFile('dist/format-1/server.js'));
const frozen: StateMachine = await loadStateMachine();

/** By build, log and entry: the row hash that b9ba543a gives when it converts the state after that entry. */
const CONVERSIONS: Record<string, Record<number, number>[]> = JSON.parse(
  readFileSync(join(projectRoot(), 'test/released/b9ba543a/conversions.json'), 'utf8'),
);
const FORMAT_2_LOGS = [
  'b9ba543a',
  'b9ba543a-simulated',
  '887c6b13',
  'b4f45f00',
  'a4a1ec50',
  '841d5fd0',
  '997759ef7',
].flatMap(readLogs);

for (const build of ['a339be8', 'b34cc85', '0bc3d6cc', '9c52d5a6', '5c8facfa']) {
  test(`the Raft logs of ${build} produce that build's rows on the frozen server, which convert as in b9ba543a`, async () => {
    for (const [position, log] of readLogs(build).entries()) {
      const expected = CONVERSIONS[build]?.[position] ?? assert.fail(`${log.source} has no recorded conversion`);
      const actual: Record<number, number> = {};

      await replay(frozen, log, async (checkpoint) => {
        const index = checkpoint.state.meta.appliedIndex;
        if (index in expected) actual[index] = await conversionHash(checkpoint);
      });

      assert.deepEqual(actual, expected, `${log.source}: the converted rows differ`);
    }
  });
}

for (const log of FORMAT_2_LOGS) {
  test(`the current state machine produces the released rows from the Raft log of ${log.source}`, () =>
    replay({ apply, State, decodeCommand }, log));
}

test('the replay detects a planted change to apply, unless a newer feature level guards it', async () => {
  const to = `$& if (command?.type === 'run-jobs' && state.meta.featureLevel >= apply.plantedLevel)
    state.put('planted', { type: 'name', uid: String(entry.index) });`;
  const folder = await buildMutant({ file: 'scheduler/state/apply.js', from: /export function apply\(.*\) \{/, to });
  const load = (file: string) => import(pathToFileURL(join(folder, 'scheduler/state', file)).href);
  const mutant = { ...(await load('apply.js')), ...(await load('core/state.js')), decodeCommand };
  const replayFrom = (level: number): Promise<void> => {
    mutant.apply.plantedLevel = level;
    return replay(mutant, FORMAT_2_LOGS[0] ?? assert.fail());
  };

  await assert.rejects(replayFrom(0), /the rows differ after entry \d+ \(.*run-jobs/);
  await replayFrom(13);
});
