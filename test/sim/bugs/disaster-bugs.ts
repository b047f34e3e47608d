/** Planted bugs for overlapping disasters: a backup during a restore, a second recovery, and empty servers. */
import type { Patch, PlantedBug } from './patch.ts';

const BACKUP_AT_ANY_TIME: Patch = {
  file: 'backup/state-items.js',
  find: 'if (isPartial(meta))',
  replace: 'if (false)',
};

const YIELD_TO_EMPTY_CLUSTER: Patch = {
  file: 'cluster/discovery/conflict-rules.js',
  find: 'if (here.hadJobs === false && here.clusterUuid !== identity.clusterUuid)',
  replace: 'if (false)',
};

export const DISASTER_BUGS: readonly PlantedBug[] = [
  { name: 'a server returns a backup during a restore', ...BACKUP_AT_ANY_TIME, seedsMax: 60 },
  {
    name: 'a backup of a partial restore is returned and treated as complete',
    ...BACKUP_AT_ANY_TIME,
    also: [
      { file: 'backup/read-backup.js', find: 'checkWhole(item.row);', replace: ';' },
      { file: 'scheduler/state/cluster/restore.js', find: 'command.rows.some(isOfPartialState)', replace: 'false' },
    ],
    seedsMax: 60,
  },
  {
    name: 'a second recovery within seconds reports success and does nothing',
    file: 'node/recover-server.js',
    find: 'const { restoring, restored, ledTerm, appliedTerm } = state.meta;',
    replace: `const { jobs, loggedMs, restoring, restored, ledTerm, appliedTerm } = state.meta;
      if (savedMarker === undefined && restoring?.backup === found.clusterUuid)
        return { identity: found, jobs, loggedMs, woundText: null };`,
    // Only one seed in fourteen runs a recovery, and the bug shows only if a voter was added before the second one.
    seedsMax: 120,
  },
  {
    name: 'a real server yields to an empty server with the same name that started first',
    file: 'cluster/discovery/conflict-rules.js',
    find: 'if (isMember !== (here.clusterUuid !== null))',
    replace: 'if (self.stage === here.stage && isMember !== (here.clusterUuid !== null))',
    // The empty server also says that it never had jobs.
    also: [YIELD_TO_EMPTY_CLUSTER],
    seedsMax: 10,
  },
  {
    name: 'a real server fails to start while an empty cluster is running',
    file: 'cluster/discovery/conflict-rules.js',
    find: ' && peer.here.hadJobs !== false',
    replace: '',
    seedsMax: 10,
  },
  {
    name: 'a real server yields to a server with the same name in an empty cluster',
    ...YIELD_TO_EMPTY_CLUSTER,
    seedsMax: 10,
  },
  {
    name: 'a new cluster omits the empty flag from its first announcement',
    file: 'cluster/formation/formation.js',
    find: 'presence.hadJobs = () => false;',
    replace: 'presence.hadJobs = () => undefined; presence.onBeat(() => { presence.hadJobs = () => false; });',
    seedsMax: 60,
  },
  {
    name: 'a restarted empty cluster omits the empty flag until its state is open',
    file: 'cluster/discovery/presence.js',
    find: 'this.#identity.hadJobs',
    replace: 'undefined',
    seedsMax: 10,
  },
  {
    name: 'an empty cluster keeps running alongside the real one',
    file: 'cluster/discovery/conflict-rules.js',
    find: 'self.isEmpty === true',
    replace: 'false',
    seedsMax: 10,
  },
];
