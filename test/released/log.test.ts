/**
 * During an upgrade, servers of two builds apply the same entries and must produce the same rows. If a replay fails, a
 * change to `apply` lacks its `hasFeature` guard.
 */
import { test } from 'node:test';
import { packageFile } from '../../src/base/process/system-package.ts';
import { apply } from '../../src/scheduler/state/apply.ts';
import { State } from '../../src/scheduler/state/core/state.ts';
import { decodeCommand } from '../../src/scheduler/state/model/command.ts';
import { readLogs, replay, type StateMachine } from './replay.ts';

const { loadStateMachine } = await import(packageFile('dist/format-1/server.js'));
const frozen: StateMachine = await loadStateMachine();

for (const build of ['a339be8', 'b34cc85', '0bc3d6cc', '9c52d5a6', '5c8facfa']) {
  test(`replaying a Raft log of ${build} on the frozen server produces the same rows as that build`, () => {
    for (const log of readLogs(build)) replay(frozen, log);
  });
}

for (const name of ['b9ba543a']) {
  test(`replaying the Raft log ${name} on the current state machine produces the same rows as that build`, () => {
    for (const log of readLogs(name)) replay({ apply, State, decodeCommand }, log);
  });
}
