/** Archives that begin below the oldest supported feature level, and continue through its upgrades. */
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { replayBeforeDeletion } from '../../../src/backup/archive/before-deletion.ts';
import { findLosses } from '../../../src/backup/archive/lost-runs.ts';
import { type ReplayOptions, replay } from '../../../src/backup/archive/replay.ts';
import { packSegment } from '../../../src/backup/archive/segment.ts';
import { readSpans, type Span } from '../../../src/backup/archive/span.ts';
import { baseName, segmentName, Timeline } from '../../../src/backup/archive/timeline.ts';
import { packBackup, stateItems } from '../../../src/backup/state-items.ts';
import { openFolderStore } from '../../../src/backup/system-folder-store.ts';
import { chainEntry, clusterHash, encodeBlock } from '../../../src/raft/model/log-record.ts';
import type { LogEntry } from '../../../src/raft/model/types.ts';
import type { Command } from '../../../src/scheduler/state/model/command.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { temporaryDirectory } from '../../helpers/dev-node.ts';
import { newStorage } from '../../migrations/format-1-state.ts';
import { MINUTE_MS } from '../../scheduler/machine.ts';
import { ReleasedMachine } from '../../scheduler/released-machine.ts';

const OPTIONS: ReplayOptions = { openStorage: async () => newStorage(), onProgress() {}, warn: assert.fail };
const NAME = { cluster: 'shop', uuid: 'u1' };

class OldCluster extends ReleasedMachine {
  /** The row hash and the level after each entry, by index. */
  readonly moments = new Map<number, readonly [hash: number, level: number]>();
  readonly #base = newStorage();

  get index(): number {
    return this.state.meta.appliedIndex;
  }

  override apply(command: Command): readonly StateEvent[] {
    const events = super.apply(command);
    this.moments.set(this.index, [this.state.rowHash(), this.state.meta.featureLevel]);
    return events;
  }

  /** Call once, before `archive`. */
  takeBase(): void {
    this.flush();
    this.state.storage.scan({ from: '', to: '\x7f', limit: 1_000 }, (_, rows) =>
      this.#base.write(
        rows.map((row) => ({ type: 'put', ...row })),
        assert.ifError,
      ),
    );
    this.clock.advance(0);
    this.moments.clear();
  }

  enqueue(name: string, delayMs?: number): string {
    const result = this.submit({ type: 'run-job', name, ...(delayMs && { terms: { delayMs } }) });
    return result.type === 'run' ? result.run.id : assert.fail(JSON.stringify(result));
  }

  async archive(): Promise<Span> {
    const [store, { signal }] = [openFolderStore(await temporaryDirectory()), new AbortController()];
    const [timeline, [first = 0]] = [new Timeline(store, NAME), this.moments.keys()];
    const items = stateItems({
      ...{ isJobsOnly: false, hasOutputs: false, uuid: NAME.uuid, version: '', clock: null },
      takeSnapshot: () => this.#base.snapshot(),
      readOutput: async () => undefined,
    });
    await timeline.baseStore.put(baseName({ index: first - 1, loggedMs: this.nowMs }), packBackup(items), signal);
    const entries: LogEntry[] = [];
    for (const index of this.moments.keys())
      entries.push(chainEntry(entries.at(-1)?.chain ?? 0, index, 1, 'command', this.log[index - 1] as Uint8Array));
    const block = encodeBlock(clusterHash(NAME.uuid), 0, entries);
    const segment = await packSegment({ unbrokenAfter: first - 1, replayMs: 0 }, [block]);
    await timeline.folder(first).put(segmentName(first, this.index), Readable.from([segment]), signal);
    return (await readSpans(store))[0] ?? assert.fail('no archive');
  }
}

function clusterAt(level: number): OldCluster {
  const cluster = new OldCluster(level);
  cluster.apply({ type: 'genesis', nowMs: cluster.nowMs, cluster: 'shop', settings: cluster.state.meta.settings });
  cluster.node('n1');
  cluster.put({ name: 'mail' });
  cluster.takeBase();
  return cluster;
}

async function assertReplays(cluster: OldCluster): Promise<void> {
  const span = await cluster.archive();
  for (const [untilIndex, moment] of cluster.moments) {
    const { state } = await replay(span, { untilIndex }, OPTIONS);
    assert.deepEqual([state.rowHash(), state.meta.featureLevel], moment, `entry ${untilIndex}`);
  }
}

for (const level of [15, 16])
  test(`an archive that crosses from level ${level} through 17 into 18 replays to the cluster's rows at every entry`, async () => {
    const cluster = clusterAt(level);
    const work = (): void => cluster.finish(`${cluster.enqueue('mail')}-0-1`, 'failed');
    work();
    cluster.upgrade();
    work();
    cluster.apply({ type: 'raise-level', nowMs: cluster.nowMs, level: 18, version: '' });
    work();

    await assertReplays(cluster);

    assert.deepEqual(new Set([...cluster.moments.values()].map(([, one]) => one)), new Set([level, 17, 18]));
  });

test("an archive whose base precedes a new cluster's first command replays to level 18", async () => {
  const cluster = new OldCluster(11);
  cluster.state.meta = { ...cluster.state.meta, appliedIndex: 1, appliedTerm: 1 };
  cluster.takeBase();
  cluster.openWithCurrentRules();
  cluster.apply({ type: 'raise-level', nowMs: cluster.nowMs, level: 18, version: '' });

  await assertReplays(cluster);
});

test('a job that was deleted at level 16 is found with its delayed run, in an archive that ends at level 18', async () => {
  const cluster = clusterAt(16);
  cluster.enqueue('mail', MINUTE_MS);
  const [index, hash] = [cluster.index, cluster.state.rowHash()];
  cluster.submit({ type: 'delete-job', name: 'mail' });
  cluster.upgrade(18);

  const found = await replayBeforeDeletion(await cluster.archive(), {}, { name: 'mail' }, OPTIONS);

  assert.deepEqual(
    [found?.state.meta.appliedIndex, found?.state.rowHash(), found?.reachesDeletion],
    [index, hash, true],
  );
});

test('the runs that a purge removed at level 16 are followed through retries at levels 16 and 18', async () => {
  const cluster = clusterAt(16);
  const runs = [1, 2, 3].map(() => cluster.enqueue('mail', MINUTE_MS));
  const [untilIndex, liveUid] = [cluster.index, cluster.uid('mail')];
  const retry = (run = ''): void =>
    assert.equal(cluster.submit({ type: 'run-job', name: 'mail' }, undefined, undefined, run).type, 'run');
  cluster.submit({ type: 'purge-queue', name: 'mail', only: null });
  retry(runs[0]);
  cluster.upgrade(18);
  retry(runs[1]);
  const search = { jobs: [{ name: 'mail', liveUid }], asOf: { untilIndex }, until: {} };

  const { losses, end } = await findLosses(
    await cluster.archive(),
    { ...search, save: async ({ state }) => `entry ${state.meta.appliedIndex}` },
    OPTIONS,
  );

  const { file, fates } = losses.get('mail') ?? assert.fail('no loss');
  assert.deepEqual([file, end.state.meta.featureLevel], [`entry ${untilIndex}`, 18]);
  assert.deepEqual(
    runs.map((run) => fates?.of(run) !== undefined),
    [true, true, false],
  );
});
