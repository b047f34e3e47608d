/**
 * Applies changes to node sessions. A session is the period in which a node can be given work: it opens with the node's
 * hello, and closes when the node leaves or times out. `boot` is the node's incarnation number, which grows each time
 * its process starts. Long-absent agents are forgotten. Draining a node also applies to its future sessions.
 */
import { hasMachineStarted } from '../../jobs/machine-boot.ts';
import { type Applied, type ApplyContext, refused } from './core/apply-context.ts';
import { startBootJobs } from './jobs/boot-jobs.ts';
import type { Command } from './model/command.ts';
import { keys } from './model/row-keys.ts';
import type { NodeRow } from './model/rows.ts';

/** A revoked agent may still get a hello through. One that comes later than this is from a node with the cluster key. */
const REVOCATION_MS = 60_000;

export function openSession(applying: ApplyContext, command: Extract<Command, { type: 'open-session' }>): void {
  const { state, index, loggedMs, events } = applying;
  const { node, boot, name, isServer, tags, slots, version, knownLevel = 1, address } = command;
  const { executors, outlivedMs, via, sharing, types } = command;
  const known = state.get(keys.node(node));
  const revokedMs = known?.revokedMs;
  const machine = command.machine ?? known?.machine;
  if (known !== undefined && !isNewSession(known, boot)) return;
  // The identity ended while this entry was in flight.
  if (command.isEphemeral === true && !state.has(keys.agent(node))) return;
  const row: NodeRow = {
    type: 'node',
    node,
    boot,
    name,
    isServer,
    tags,
    slots,
    version,
    knownLevel,
    address,
    session: index,
    isOpen: true,
    openedMs: loggedMs,
    closedMs: null,
    hasLeft: false,
    ...(known?.isDrained === true ? { isDrained: true } : {}),
    ...(known?.drainedBy === undefined ? {} : { drainedBy: known.drainedBy }),
    ...(executors === undefined ? {} : { executors }),
    ...(machine === undefined ? {} : { machine }),
    ...(outlivedMs === undefined ? {} : { outlivedMs }),
    ...(via === undefined ? {} : { via }),
    ...(sharing !== undefined && { sharing }),
    ...(types !== undefined && { types }),
    ...(revokedMs === undefined || loggedMs - revokedMs > REVOCATION_MS ? {} : { revokedMs }),
  };
  state.put(keys.node(node), row);
  events.push({ type: 'session-opened', node, boot, session: index });
  if (hasMachineStarted(command.machine, known?.machine)) startBootJobs(applying, row);
}

/** False for a late hello from an older boot, a duplicate hello, or a hello from a boot that has already left. */
function isNewSession(known: NodeRow, boot: number): boolean {
  return boot > known.boot || (boot === known.boot && !known.isOpen && !known.hasLeft);
}

export function closeSession(applying: ApplyContext, command: Extract<Command, { type: 'close-session' }>): void {
  const { state, loggedMs, events } = applying;
  const { node, session } = command;
  const known = state.get(keys.node(node));
  if (known === undefined || known.session !== session || !known.isOpen) return;
  const hasLeft = command.hasLeft === true;
  state.put(keys.node(node), { ...known, isOpen: false, closedMs: loggedMs, hasLeft });
  events.push({ type: 'session-closed', node, session, hasLeft });
}

/** Updates the executors and slots that a node reports during its session. */
export function updateExecutors(applying: ApplyContext, command: Extract<Command, { type: 'note-executors' }>): void {
  const { state, events } = applying;
  const { node, session, executors } = command;
  const known = state.get(keys.node(node));
  if (known === undefined || known.session !== session || !known.isOpen) return;
  state.put(keys.node(node), { ...known, executors, slots: command.slots ?? known.slots });
  events.push({ type: 'node-changed', node });
}

export function noteDisk({ state, events }: ApplyContext, command: Extract<Command, { type: 'note-disk' }>): void {
  const { node, session, isDiskFull } = command;
  const known = state.get(keys.node(node));
  if (known === undefined || known.session !== session || !known.isOpen) return;
  const { isDiskFull: _wasFull, ...row } = known;
  state.put(keys.node(node), isDiskFull ? { ...row, isDiskFull } : row);
  events.push({ type: 'node-changed', node });
}

export function noteStalls({ state, events }: ApplyContext, command: Extract<Command, { type: 'note-stalls' }>): void {
  for (const { node, session, isStalled } of command.workers) {
    const known = state.get(keys.node(node));
    if (known === undefined || known.session !== session || !known.isOpen) continue;
    const { isStalled: _wasStalled, ...row } = known;
    state.put(keys.node(node), isStalled ? { ...row, isStalled } : row);
    events.push({ type: 'node-changed', node });
  }
}

export function drainNode(applying: ApplyContext, command: Extract<Command, { type: 'drain-node' }>): Applied {
  const { state, events, signature } = applying;
  const known = state.get(keys.node(command.node));
  if (known === undefined) return refused('not-found', 'the node was forgotten meanwhile: it has been gone for long');
  const { isDrained = false, drainedBy: _by, ...row } = known;
  if (isDrained !== command.isDrained) {
    const drained = { isDrained: true, ...(signature.by === undefined ? {} : { drainedBy: signature.by }) } as const;
    state.put(keys.node(row.node), command.isDrained ? { ...row, ...drained } : row);
    events.push({ type: 'node-changed', node: row.node });
  }
  const answer = { type: 'node', node: row.node, name: row.name } as const;
  return { result: answer, answer };
}

/**
 * The proposer has verified that these closed sessions have no open attempts, which stays true without a new session.
 * A late hello from a forgotten boot is harmless: it opens a session that then times out.
 */
export function forgetNodes(applying: ApplyContext, command: Extract<Command, { type: 'forget-nodes' }>): void {
  const { state, events } = applying;
  for (const { node, session } of command.nodes) {
    const known = state.get(keys.node(node));
    if (known === undefined || known.session !== session || known.isOpen) continue;
    state.delete(keys.node(node));
    const agent = command.keepsLastSeen && state.get(keys.agent(node));
    if (agent && known.closedMs !== null) state.put(keys.agent(node), { ...agent, lastSeenMs: known.closedMs });
    events.push({ type: 'node-forgotten', node, name: known.name });
  }
}
