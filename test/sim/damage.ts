/**
 * Disks that lose what they had acknowledged: a bit of a log turns, or a record is gone without a word. Always on so few
 * servers at a time that the others are a majority: whatever was committed is whole on one of them at least, so none of
 * it may get lost. Who has lost something must notice, not vote, and heal (decision 0016). Or it is the state that loses
 * a row: it must begin anew, from the log or from the leader (decision 0024).
 */
import { type Random, randomInteger } from '../../src/base/random.ts';
import { readBallot } from '../../src/raft/log/ballot.ts';
import { HEAD_KEY, type LogHead } from '../../src/raft/log/log-head.ts';
import { RECORD_PREFIX, recordKey } from '../../src/raft/log/stable-entries.ts';
import { clusterHash } from '../../src/raft/model/log-record.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { MemoryDatabase } from '../store/memory-storage.ts';
import { chance, pick, SOURCES, sourceFor } from './draw.ts';
import { CLUSTER_UUID } from './members.ts';
import type { SimNode } from './sim-node.ts';
import type { World } from './world.ts';

const HEAD_SHARE = 0.2;
const STATE_SHARE = 0.2;
const NODE_STORE_SHARE = 0.3;
const META_SHARE = 0.3;

export class Damage {
  readonly #world: World;
  readonly #random: Random;
  /** By server: where its log began when it lost its state. */
  readonly #stateless = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
    this.#random = sourceFor(world.seed, SOURCES.damage);
  }

  /** Only one that has the state can help it. */
  lacksState({ name }: SimNode): boolean {
    return this.#stateless.has(name);
  }

  applied({ name }: SimNode, index: number): void {
    if (index > (this.#stateless.get(name) ?? Number.POSITIVE_INFINITY)) this.#stateless.delete(name);
  }

  /** Perhaps, to a server that is down and about to start. */
  strike(node: SimNode): void {
    const { plan, promises, servers, trace } = this.#world;
    if (plan.damageShare === 0 || !node.config.isServer || !node.isFormed) return;
    if (!chance(this.#random, plan.damageShare)) return;
    const struck = servers.filter((server) => server === node || promises.isWounded(server) || this.lacksState(server));
    if (2 * struck.length >= servers.length) return;
    if (chance(this.#random, STATE_SHARE)) return this.#strikeState(node);
    if (chance(this.#random, NODE_STORE_SHARE)) return this.#strikeNodeStore(node);
    const head = promises.durableHead(node);
    const records = this.#recordsOf(node, head);
    const isHead = chance(this.#random, HEAD_SHARE) && isVoteKept(node, head);
    if (!isHead && records.length === 0) return;
    promises.strike(node, () => {
      const log = node.drive.database('log');
      const damage = isHead
        ? this.#decay(log, HEAD_KEY, [HEAD_KEY], ['is torn', 'has a bit turned'])
        : this.#decay(log, pick(this.#random, records), records, FATES);
      trace.add(node.name, `has a damaged log: ${damage}`);
    });
  }

  #strikeState(node: SimNode): void {
    const { invariants, promises, trace } = this.#world;
    const { drive } = node;
    // After a clean stop the rows are taken for what they are: other servers would find out, and I7 before them.
    if ((drive.file('clean-stop')?.length ?? 0) > 0) return;
    const [name = ''] = Buffer.from(drive.file('state-name') ?? 'state')
      .toString()
      .split('\n');
    const database = drive.database(name);
    const storage = database.open();
    const rows = storage.keys('');
    void storage.close();
    if (rows.length === 0) return;
    const key = chance(this.#random, META_SHARE) ? keys.meta : pick(this.#random, rows);
    const damage = this.#decay(database, key, rows, key === keys.meta ? ROW_FATES : FATES);
    // Its log stays as it is; what is compacted there it can only get from others.
    const { base } = promises.durableHead(node);
    if (base.index > 0) this.#stateless.set(node.name, base.index);
    invariants.lostState(node);
    trace.add(node.name, `has a damaged state: ${damage}`);
  }

  /** What the node noted of its own work: a row is torn, or stands where another one was. The attempt counts as lost. */
  #strikeNodeStore(node: SimNode): void {
    const database = node.drive.database('node');
    const storage = database.open();
    const rows = [...storage.keys('outbox/'), ...storage.keys('started/')];
    void storage.close();
    if (rows.length === 0) return;
    const damage = this.#decay(database, pick(this.#random, rows), rows, ROW_FATES);
    this.#world.trace.add(node.name, `has a damaged store of its own: ${damage}`);
  }

  #recordsOf(node: SimNode, { base, durable }: LogHead): readonly string[] {
    const log = this.#world.promises.logOf(node);
    return log.keys(RECORD_PREFIX).filter((key) => key > recordKey(base.index) && key <= recordKey(durable.index));
  }

  /** Gives what has become of the row. */
  #decay(database: MemoryDatabase, key: string, rows: readonly string[], fates: readonly Fate[]): string {
    const storage = database.open();
    const value = storage.get(key) as Uint8Array;
    const others = rows.filter((row) => row !== key);
    const other = others.length === 0 ? null : (storage.get(pick(this.#random, others)) ?? null);
    void storage.close();
    const fate = pick(this.#random, fates);
    const changed: Readonly<Record<Fate, Uint8Array | null>> = {
      'is gone': null,
      'is torn': value.subarray(0, value.length / 2),
      'has the content of another': other,
      'has a bit turned': withBitTurned(this.#random, value),
    };
    database.decay(key, changed[fate]);
    return `${key} ${fate}`;
  }
}

/** It is not where a write has failed of which the log kept its part; nothing was promised by that. */
function isVoteKept({ drive }: SimNode, { term, vote }: LogHead): boolean {
  const ballot = readBallot(clusterHash(CLUSTER_UUID), drive.file('ballot'));
  return ballot !== null && ballot.term >= term && (ballot.term > term || ballot.vote === vote);
}

const FATES = ['is gone', 'is torn', 'has the content of another', 'has a bit turned'] as const;
type Fate = (typeof FATES)[number];
/** Of rows that no sum guards against single bits: the store of a node, and the meta row of a state. */
const ROW_FATES = FATES.filter((fate) => fate !== 'has a bit turned');

/** In a copy: servers share the bytes of what they have sent each other. */
function withBitTurned(random: Random, value: Uint8Array): Uint8Array {
  const bytes = Buffer.from(value);
  const at = randomInteger(random, 0, bytes.length - 1);
  bytes[at] = (bytes[at] as number) ^ (1 << randomInteger(random, 0, 7));
  return bytes;
}
