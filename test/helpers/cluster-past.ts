/**
 * Clusters with a past, for the tests of restores and repairs: an earlier restore, a restart and a failover. In a new
 * cluster, the index in an ID equals the log index and there is only one term and one timeline, which hides bugs.
 *
 * The past leaves no jobs or runs. A single server fails over to itself, after a crash.
 */
import assert from 'node:assert/strict';
import { MINUTE_MS } from '../../src/base/time-units.ts';
import { INDEX_GAP } from '../../src/scheduler/state/cluster/id-index.ts';
import type { RestoreStep } from '../../src/scheduler/state/model/meta-fields.ts';
import { encodeRow } from '../../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../src/scheduler/state/model/rows.ts';
import type { VirtualCluster } from '../api/virtual-cluster.ts';
import { Machine } from '../scheduler/machine.ts';

const PAST_MS = 10 * MINUTE_MS;

/** Starts the cluster. Its past ends at about the time at which it would otherwise have started. */
export async function startWithPast(cluster: VirtualCluster): Promise<void> {
  const startMs = cluster.nowMs;
  cluster.jump(-PAST_MS);
  await cluster.start();
  for (const step of restoreSteps(cluster.state.meta)) {
    const [reply] = await cluster.send([{ method: 'POST', url: '/v1/cluster/restore', body: step }]);
    assert.equal(reply?.status, 200, reply?.text);
  }
  while (cluster.state.meta.restoring !== undefined) await cluster.runFor(100);
  const restart = (downtimeMs: number): Promise<void> => {
    for (const server of cluster.servers) cluster.crash(server);
    cluster.jump(downtimeMs);
    return cluster.start();
  };
  await (cluster.servers.length > 1 ? cluster.failOver() : restart(0));
  await restart(startMs - cluster.nowMs);
  await cluster.untilSessionsOpen();
  assertPast(cluster.state.meta);
}

export function machineWithPast(): Machine {
  const machine = new Machine();
  const startMs = machine.nowMs;
  machine.nowMs -= PAST_MS;
  for (const step of restoreSteps(machine.state.meta)) machine.submit({ type: 'restore', ...step });
  machine.apply({ type: 'end-restore', nowMs: machine.nowMs });
  for (const nowMs of [startMs - MINUTE_MS, startMs]) {
    machine.term += 1;
    machine.nowMs = nowMs;
    // Any command can be a leader's first one.
    machine.apply({ type: 'fire', nowMs, items: [] });
  }
  assertPast(machine.state.meta);
  return machine;
}

/** Restores a backup of an empty cluster with these settings. */
function restoreSteps(meta: MetaRow): readonly RestoreStep[] {
  const backup = 'earlier';
  return [
    { backup, step: 'begin', level: meta.featureLevel, version: '' },
    { backup, step: 'rows', rows: [[keys.meta, JSON.parse(Buffer.from(encodeRow(meta)).toString())]] },
    { backup, step: 'end' },
  ];
}

function assertPast({ restored, indexOffset = 0, appliedTerm }: MetaRow): void {
  assert.ok(restored !== undefined && indexOffset > INDEX_GAP && appliedTerm > 2, 'the cluster has no past');
}
