import { hasPauseEnded, type Pause } from '../../../src/jobs/pause.ts';
import { NO_PARENTS } from '../../../src/jobs/triggers.ts';
import { statusRow } from '../../../src/scheduler/state/core/apply-context.ts';
import type { PauseChange } from '../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../../src/scheduler/state/model/rows.ts';
import { DEFAULT_CLUSTER_SETTINGS } from '../../../src/scheduler/state/model/settings.ts';
import { stateOf } from '../runtime/node-status.ts';
import type { World } from '../runtime/world.ts';
import type { Workload } from './workload.ts';

const WRITE_TIMEOUT_MS = 5_000;

/** Stops a job from firing by making it manual. Unlike pausing or disabling, this lets its waiting runs start. */
export async function pause(world: World, workload: Workload, name: string): Promise<void> {
  const row = rowOf(world, name);
  if (row === undefined) return;
  // A job with a deleted limit or calendar would be rejected, and a blackout would block waiting runs.
  const unrestricted = { limits: null, calendars: null, blackout: null };
  const job = { ...row.job, schedule: '@manually', ...NO_PARENTS, disabled: false, ...unrestricted };
  await submitAndWait(world, workload, workload.make({ type: 'put-job', job, runOnCreate: false }), `'${name}' paused`);
}

/** Reverts everything that operators did to block work: pauses, drained nodes and settings. */
export async function unblockAll(world: World, workload: Workload, names: readonly string[]): Promise<void> {
  const state = stateOf(world.steadyLeader);
  const isActive = (current: Pause | null) => current !== null && !hasPauseEnded(current, state.meta.loggedMs);
  const paused = names.filter((name) => {
    const uid = rowOf(world, name)?.uid;
    return uid !== undefined && isActive(statusRow(state, uid).paused);
  });
  const pauseTargets: PauseChange['of'][] = [
    ...paused.map((name) => ({ type: 'job', name }) as const),
    ...names.flatMap((name) => {
      const uid = rowOf(world, name)?.uid;
      const pauses = uid === undefined ? [] : (statusRow(state, uid).typePauses ?? []);
      return pauses.filter(isActive).map(({ runType = '' }) => ({ type: 'job', name, runType }) as const);
    }),
    ...state.pauses
      .filter(isActive)
      .map(({ label }) => (label === null ? ({ type: 'all' } as const) : ({ type: 'label', label } as const))),
  ];
  for (const target of pauseTargets)
    await submitAndWait(
      world,
      workload,
      workload.make({ type: 'set-pause', of: target, pause: null }),
      'a pause to be lifted',
    );
  for (const { id } of world.nodes) {
    if (state.get(keys.node(id))?.isDrained !== true) continue;
    await submitAndWait(
      world,
      workload,
      workload.make({ type: 'undrain-node', name: id }),
      'a drained node to be re-enabled',
    );
  }
  const settings = DEFAULT_CLUSTER_SETTINGS;
  const fields = Object.keys(settings) as (keyof typeof settings)[];
  if (fields.every((field) => state.meta.settings[field] === settings[field])) return;
  await submitAndWait(world, workload, workload.make({ type: 'set-settings', settings }), 'the settings to be reset');
}

export async function submitAndWait(
  world: World,
  workload: Workload,
  submission: ReturnType<Workload['make']>,
  description: string,
): Promise<void> {
  let isDone = false;
  workload.submit(world.steadyLeader, submission, (answer) => {
    isDone = answer?.type === 'done';
  });
  await world.runUntil(
    () => isDone,
    WRITE_TIMEOUT_MS,
    () => description,
  );
}

function rowOf(world: World, name: string): JobRow | undefined {
  const state = stateOf(world.steadyLeader);
  const uid = state.get(keys.name(name))?.uid;
  return uid === undefined ? undefined : state.get(keys.job(uid));
}
