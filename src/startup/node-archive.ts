/** Connects continuous backup to a server. */
import assert from 'node:assert/strict';
import { askPromise } from '../actors/ask.ts';
import { Archiver, type ArchiverOptions } from '../backup/archive/archiver.ts';
import type { RunningNode } from '../node/node.ts';
import type { ExportAnswer } from '../raft/model/raft-protocol.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { RowLookup } from '../scheduler/state/model/state-row.ts';
import { episodesOf } from '../scheduler/state/notifications/cluster-problems.ts';
import type { NodeBackups } from './node-backups.ts';
import type { ServerSettings } from './settings/read-settings.ts';

interface NodeArchiveOptions extends Pick<ArchiverOptions, 'clock' | 'log' | 'metrics'> {
  readonly settings: ServerSettings;
  readonly node: RunningNode;
  readonly backups: NodeBackups;
  readonly reader: RowLookup;
  readonly isLeader: () => boolean;
}

const EXPORT_MS = 30_000;

export function createArchiver({
  settings,
  node,
  backups,
  reader,
  isLeader,
  ...options
}: NodeArchiveOptions): Archiver {
  const { consensus, backend, progress } = node;
  assert(consensus !== null && backend !== null, 'only a server has a log to archive');
  return new Archiver({
    ...options,
    cluster: settings.cluster,
    uuid: node.self.clusterUuid,
    keep: settings.backupKeep,
    everyMs: settings.backupEveryMs,
    keepMs: settings.backupLogKeepMs,
    store: backups.store,
    onLoss: (files) => backups.loss.record(files),
    scheduled: () => backups.catalog.list(),
    formerUuids: () => reader.get(keys.meta)?.formerClusters?.map(({ uuid }) => uuid) ?? [],
    leadingTerm() {
      const meta = isLeader() ? reader.get(keys.meta) : undefined;
      // A new cluster that awaits a restore must not add a timeline to choose from.
      return meta === undefined || meta.namesIndex === 0 ? null : (progress()?.term ?? null);
    },
    hadJobs: () => (reader.get(keys.meta)?.namesIndex ?? 0) > 0,
    reportedDamage: () =>
      [...backend.clusterProblems.list(), ...episodesOf(reader).map(({ problem }) => problem)]
        .filter(({ kind }) => kind === 'damaged-archive')
        .map(({ subject }) => subject),
    appliedIndex: () => progress()?.appliedIndex ?? 0,
    catchUp: () => backend.catchUp(),
    take: () => backend.backup({ isJobsOnly: false, hasOutputs: false }),
    retainLog: (after) => consensus.raft.send({ type: 'retain', after }),
    async exportLog(after) {
      const outcome = await askPromise(consensus.raft, { type: 'export', after }, EXPORT_MS);
      if (outcome.type !== 'answer') throw new Error(outcome.message);
      return outcome.answer as ExportAnswer;
    },
  });
}
