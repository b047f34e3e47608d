/** Connects the damage actor to a server's disk, log and state. */

import type { ActorSystem } from '../actors/system.ts';
import { encodeFrame } from '../cluster/transport/json-frame.ts';
import type { Transport } from '../cluster/transport/transport.ts';
import type { LogStore } from '../raft/log/log-store.ts';
import type { State } from '../scheduler/state/core/state.ts';
import type { CheckedStorage } from '../scheduler/storage/checked-storage.ts';
import type { DamageOptions } from '../scheduler/storage/damage-actor.ts';
import type { OpenedState } from '../scheduler/storage/open-state.ts';
import { stateMeta } from '../scheduler/storage/snapshot.ts';
import { type DamageRecord, readDamage, writeDamage } from '../store/damage-records.ts';
import type { DamageUpdate } from '../store/damage-status.ts';
import type { Disk } from '../store/disk.ts';
import type { Self } from './self.ts';

interface DamageParts {
  readonly self: Self;
  readonly system: ActorSystem;
  readonly disk: Disk;
  readonly transport: Transport | null;
  readonly backend: { send(update: DamageUpdate): void };
  readonly opened: OpenedState;
  readonly state: State;
  readonly storage: () => CheckedStorage;
  readonly storageName: () => string;
  readonly logStore: LogStore;
  /** Where this start found the log damaged, if it did. */
  readonly logCause: string | undefined;
}

export async function loadDamage(parts: DamageParts): Promise<Omit<DamageOptions, 'raft' | 'nameOf'>> {
  const { self, system, disk, transport, backend, opened, state, logStore, logCause } = parts;
  if (logCause !== undefined)
    await writeDamage(disk, { part: 'log', cause: logCause, foundMs: system.clock.now(), isHealed: false }, system.log);
  const records = [opened.damage, await readDamage(disk, 'log')].filter((record) => record !== null);
  for (const report of records) backend.send({ type: 'damage', report });
  const committedIndex = Math.max(1, logStore.hardState.commit);
  const save = async (record: DamageRecord): Promise<void> => {
    backend.send({ type: 'damage', report: record });
    await writeDamage(disk, record, system.log);
    if (record.part === 'state' && record.isHealed && opened.kept !== null) await disk.removeStorage(opened.kept);
  };
  let isCaughtUp = false;
  return {
    node: self.node,
    records: records.filter(({ isHealed }) => !isHealed),
    condition() {
      const storage = parts.storage();
      // A damaged storage may refuse every read.
      isCaughtUp ||= (storage.damage ? state.meta.appliedIndex : stateMeta(storage).index) >= committedIndex;
      const { voters = self.voters, outgoing = [] } = logStore.configurations.at(-1)?.configuration ?? {};
      return {
        storage: parts.storageName(),
        isCaughtUp,
        needsSnapshot: state.meta.appliedIndex < logStore.base.index,
        isLogWounded: logStore.isWounded,
        isLogComplete: logStore.base.index === 0 && !logStore.isWounded,
        otherVoters: [...new Set([...voters, ...outgoing])].filter((voter) => voter !== self.node),
      };
    },
    // If the old files cannot be removed now, a later start removes them.
    save: (record, done) => void save(record).then(done, done),
    toServer: (server, frame) => transport?.send(server, 'forward', encodeFrame(frame)),
  };
}
