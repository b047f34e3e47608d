/** A fault-free cluster with a leader, as the starting point of a scenario. */
import { type Plan, QUIET } from '../plan.ts';
import { World, type WorldOptions } from './world.ts';

/** Ten maximum election timeouts. */
export const ELECTION_WAIT_MS = 12_000;

export async function healthyWorld(
  seed: number,
  changes: Partial<Plan> = {},
  options: Pick<WorldOptions, 'startMs' | 'sink'> = {},
): Promise<World> {
  const world = new World({ ...options, seed, plan: { ...QUIET, ...changes } });
  for (const node of world.nodes) node.start();
  await untilLeader(world);
  await world.runFor(1_000);
  return world;
}

export function untilLeader(world: World): Promise<void> {
  return world.runUntil(
    () => world.leader !== undefined,
    ELECTION_WAIT_MS,
    () => 'a leader',
  );
}
