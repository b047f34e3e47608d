/**
 * Seeded random tests of the Raft core: membership changes, reads, transfers, crashes, log loss and compaction. Once
 * the faults end, the members must converge on one leader, one configuration and one log.
 *
 * `SEEDS=1000 FROM=1 node --test dist/test/raft/core/core-world.test.js` runs more seeds; a failure reports its seed.
 *
 * `isWounded` means that a server has lost log entries, and does not vote until it has recovered them.
 */
import assert from 'node:assert/strict';
import { randomInteger } from '../../../src/base/random.ts';
import type { ConfigurationChange } from '../../../src/raft/model/raft-protocol.ts';
import { test } from '../../helpers/slow.ts';
import type { CoreNode } from '../core-node.ts';
import { CoreWorld } from './core-world.ts';

const SEEDS = Number(process.env['SEEDS'] ?? 150);
const FROM = Number(process.env['FROM'] ?? 1);
const STEPS = 5_000;
const totals = new Map<string, number>();

for (let seed = FROM; seed < FROM + SEEDS; seed += 1) {
  test(`Raft cores stay safe under random faults and then converge, seed ${seed}`, { slow: seed > 30 }, () => {
    const world = runSeed(seed);
    for (const [name, count] of Object.entries(world.counts)) totals.set(name, (totals.get(name) ?? 0) + count);
  });
}

// Needs the totals of all seeds.
test('the randomised Raft simulations produce every kind of event that the test harness counts', { slow: true }, () => {
  if (process.env['VERBOSE'] === '1') console.log(totals);
  for (const [name, count] of totals) assert(count > SEEDS / 10, `only ${count} ${name} in ${SEEDS} seeds`);
});

function runSeed(seed: number): CoreWorld {
  const random = (low: number, high: number): number => randomInteger(world.random, low, high);
  const chance = (probability: number): boolean => world.random() < probability;
  const world = new CoreWorld({
    seed,
    voters: [1, 2, 3, 3, 3, 4, 5][seed % 7] as number,
    joiners: seed % 3,
    loss: (seed % 4) * 0.08,
    duplicate: (seed % 5) * 0.08,
    limits: seed % 2 === 0 ? { appendEntriesMax: 1, inflightMessagesMax: 1 + (seed % 4) } : { appendEntriesMax: 3 },
  });
  const faultRate = (seed % 6) * 0.2;
  /** Paused nodes skip their turns. */
  const paused = new Set<CoreNode>();

  for (let step = 0; step < STEPS; step += 1) {
    const node = world.pick();
    const roll = world.random();
    if (paused.has(node) && roll < 0.9) continue;
    if (roll < 0.4) world.deliver(chance(0.6));
    else if (roll < 0.7) world.ready(node);
    else if (roll < 0.8) while (world.persist(node) && chance(0.7));
    else if (roll < 0.84) world.finish(node);
    else if (roll < 0.9) world.tick(node);
    else if (roll < 0.92) world.leader?.raft.propose([Buffer.from(`${step}`)]);
    else if (roll < 0.95) world.read((chance(0.5) ? world.leaders.at(-1) : undefined) ?? node);
    else if (roll < 0.967) world.configure(world.leader ?? node, drawChange(world));
    else if (roll < 0.972) tickFollowers(world);
    else if (roll < 0.975) node.raft.transfer(chance(0.5) ? world.pick().id : null);
    else if (roll < 0.98) compact(node);
    else if (roll < 0.985) node.log.cachedFrom = random(node.log.base.index, node.log.lastIndex + 1);
    else if (chance(faultRate)) {
      const fault = random(0, 5);
      const victim = (chance(0.5) ? world.leader : undefined) ?? node;
      if (fault === 0) loseEntries(world, node, random);
      else if (fault === 1) world.restart(victim);
      else if (fault === 2) toggle(paused, victim);
      else toggle(world.isolated, victim.id);
      if (chance(0.7)) tickFollowers(world);
    }
  }

  world.isolated.clear();
  world.loss = 0;
  world.duplicate = 0;
  for (let round = 0; round < 400 && !isSettled(world); round += 1) runRound(world);
  assert(isSettled(world) || needsRecoveringVoter(world), `never settled: ${describe(world)}`);
  return world;
}

/** Ticks the non-leaders without delivering heartbeats. */
function tickFollowers(world: CoreWorld): void {
  for (const node of world.nodes.values()) {
    for (let tick = randomInteger(world.random, 0, 9); tick > 0 && node !== world.leader; tick -= 1) world.tick(node);
  }
}

/** Keeps at most one item in the set, so that the other nodes can make progress. */
function toggle<Item>(set: Set<Item>, item: Item): void {
  if (set.size > 0) set.clear();
  else set.add(item);
}

function drawChange(world: CoreWorld): ConfigurationChange {
  const { id: node } = world.pick();
  const type = (['add', 'add', 'promote', 'remove'] as const)[randomInteger(world.random, 0, 3)] ?? 'add';
  if (type !== 'add') return { type, node };
  const isReplacing = world.random() < 0.3;
  return {
    type,
    node,
    becomesVoter: isReplacing || world.random() < 0.7,
    replaces: isReplacing ? world.pick().id : null,
  };
}

function compact(node: CoreNode): void {
  const { log } = node.state;
  const index = Math.min(log.applied, log.stableIndex);
  if (index > log.base.index && log.unstable.snapshot === null) node.log.compact(index);
}

/** Truncates one log at a time, and only if the other voters form a majority, so that no committed entry is lost. */
function loseEntries(world: CoreWorld, node: CoreNode, random: (low: number, high: number) => number): void {
  const isAnyRecovering = [...world.nodes.values()].some(({ state }) => state.isWounded);
  const hasTooFewVoters = [...world.nodes.values()].some(({ state }) => {
    const { voters, outgoing } = state.electorate;
    return [voters, outgoing].some(({ length }) => length === 1 || length === 2);
  });
  if (isAnyRecovering || hasTooFewVoters || node.log.lastIndex === node.log.base.index) return;
  world.restart(node, random(node.log.base.index, node.log.lastIndex - 1));
}

function runRound(world: CoreWorld): void {
  for (const node of world.nodes.values()) world.tick(node);
  for (let hasProgressed = true; hasProgressed;) {
    hasProgressed = false;
    for (const node of world.nodes.values()) {
      while (world.ready(node)) hasProgressed = true;
      while (world.persist(node)) hasProgressed = true;
      while (world.finish(node)) hasProgressed = true;
    }
    while (world.deliver(true)) hasProgressed = true;
  }
  const { leader } = world;
  if (leader !== undefined && leader.state.log.committed === leader.state.log.lastIndex) {
    leader.raft.propose([Buffer.from('the end')]);
  }
}

function isSettled(world: CoreWorld): boolean {
  const { leader } = world;
  if (leader === undefined) return false;
  const { log, isConfigurationCommitted, transfer } = leader.state;
  const { configuration } = log.configurations.latest;
  const hasPendingPromotion = configuration.learners.some(({ becomesVoter }) => becomesVoter);
  if (configuration.outgoing.length > 0 || !isConfigurationCommitted || hasPendingPromotion || transfer !== null)
    return false;
  const members = log.configurations.members.map((id) => world.node(id));
  const hasConverged = members.every(
    ({ state }) => state.log.committed === world.history.length && state.term === leader.state.term && !state.isWounded,
  );
  return hasConverged && log.term(log.committed) === leader.state.term;
}

/**
 * Progress is not required if a change made a recovering server essential for quorum before the leader knew of its log
 * loss.
 */
function needsRecoveringVoter(world: CoreWorld): boolean {
  const isWounded = (id: string): boolean => world.node(id).state.isWounded;
  return [...world.nodes.values()].some(({ state }) => {
    const { voters, outgoing } = state.electorate;
    return [voters, outgoing].some((voterSet) => voterSet.some(isWounded) && voterSet.length <= 2);
  });
}

function describe(world: CoreWorld): string {
  return [...world.nodes.values()]
    .map(({ id, state }) => {
      const { role, term, leader, log, isWounded } = state;
      const { configuration, index } = log.configurations.latest;
      return `${id} ${role} ${term} ${leader} ${log.committed}/${log.lastIndex} ${isWounded} ${index} ${JSON.stringify(configuration)} from ${log.firstIndex}`;
    })
    .join('\n');
}
