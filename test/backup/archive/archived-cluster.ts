/** A cluster on a virtual clock, whose archiver writes to a real folder and runs only when the test says so. */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import type { TestContext } from 'node:test';
import { askPromise } from '../../../src/actors/ask.ts';
import { Archiver, type ArchiverOptions } from '../../../src/backup/archive/archiver.ts';
import { type ReplayOptions, type ReplayTarget, replay } from '../../../src/backup/archive/replay.ts';
import { chooseSpan, readSpans, type Span } from '../../../src/backup/archive/span.ts';
import type { BackupItem } from '../../../src/backup/backup-format.ts';
import { backupName, type TreeStore } from '../../../src/backup/backup-store.ts';
import { BackupCatalog } from '../../../src/backup/catalog.ts';
import { packBackup } from '../../../src/backup/state-items.ts';
import { openFolderStore } from '../../../src/backup/system-folder-store.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { silentLog } from '../../../src/base/telemetry.ts';
import type { ExportAnswer } from '../../../src/raft/model/raft-protocol.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import { type ClusterOptions, VirtualCluster } from '../../api/virtual-cluster.ts';
import { startWithPast } from '../../helpers/cluster-past.ts';
import { CLUSTER_UUID } from '../../sim/runtime/members.ts';
import { MemoryDatabase } from '../../store/memory-storage.ts';

export interface Moment {
  readonly index: number;
  readonly loggedMs: number;
  readonly hash: number;
}

export class ArchivedCluster {
  readonly cluster: VirtualCluster;
  readonly folder: string;
  readonly store: TreeStore;
  readonly losses: string[] = [];
  readonly warnings: string[] = [];
  readonly replaying: ReplayOptions = {
    openStorage: async () => new MemoryDatabase({ label: 'replay', clock: new SystemClock() }).open(),
    onProgress: () => {},
    warn: (text) => void this.warnings.push(text),
  };
  archiver: Archiver;
  lagSeconds: number | undefined;
  retainedAfter = 0;
  /** The log acts as if it were compacted up to here. */
  compactedIndex = 0;
  /** How far the archiver's wall clock is ahead. */
  skewMs = 0;
  #elapsedMs = 0;

  private constructor(folder: string, options: ClusterOptions) {
    this.cluster = new VirtualCluster(1, options);
    this.folder = folder;
    this.store = openFolderStore(folder);
    this.archiver = this.newArchiver();
  }

  /** Resolves once the archive has a base backup with the queue `mail`. */
  static async start(t: TestContext, options: ClusterOptions = {}): Promise<ArchivedCluster> {
    const archived = new ArchivedCluster(mkdtempSync(join(tmpdir(), 'carillon-archive-')), options);
    t.after(() => rmSync(archived.folder, { recursive: true, force: true }));
    await startWithPast(archived.cluster);
    // A new leader writes entries of its own.
    await archived.cluster.runFor(6_000);
    await archived.call('PUT', 'queues/mail', {});
    await archived.tick(3);
    return archived;
  }

  get problem(): string | null | undefined {
    const { lag, maintenance } = this.archiver.status;
    return lag || maintenance || lag;
  }

  newArchiver(overrides: Partial<ArchiverOptions> = {}): Archiver {
    const { cluster, store } = this;
    const owner = { cluster: 'test', uuid: CLUSTER_UUID };
    const catalog = new BackupCatalog(store, { ...owner, formerClusters: () => [] });
    return new Archiver({
      ...{ ...owner, store, log: silentLog, keep: 14, everyMs: 0, keepMs: null },
      clock: Object.assign(new SystemClock(), {
        now: () => cluster.nowMs + this.skewMs,
        monotonic: () => this.#elapsedMs,
      }),
      metrics: {
        replace: (_name, [sample]) => {
          this.lagSeconds = sample?.value;
        },
      },
      onLoss: (text) => void this.losses.push(text),
      hadJobs: () => true,
      reportedDamage: () => [],
      formerUuids: () => [],
      scheduled: () => catalog.list(),
      leadingTerm: () => cluster.state.meta.appliedTerm,
      appliedIndex: () => cluster.state.meta.appliedIndex,
      catchUp: () => cluster.settled(cluster.context.backend.catchUp()),
      take: async () => this.#items(),
      retainLog: (after) => {
        this.retainedAfter = after;
        cluster.server.running?.consensus?.raft.send({ type: 'retain', after });
      },
      exportLog: async (after) => {
        const raft = cluster.server.running?.consensus?.raft ?? assert.fail();
        const outcome = await cluster.settled(
          askPromise(raft, { type: 'export', after: after < this.compactedIndex ? -1 : after }, 1_000),
        );
        return outcome.type === 'answer' ? (outcome.answer as ExportAnswer) : assert.fail(outcome.message);
      },
      ...overrides,
    });
  }

  /** Each tick is three seconds later for the archiver. */
  async tick(count = 1, archiver = this.archiver): Promise<void> {
    for (let tick = 0; tick < count; tick += 1) {
      this.#elapsedMs += 3_000;
      await archiver.tick();
    }
  }

  async call(method: string, path: string, body?: unknown): Promise<Moment> {
    await this.cluster.runFor(1_000);
    const [reply] = await this.cluster.send([{ method, url: `/v1/${path}`, body }]);
    assert.ok(reply !== undefined && reply.status < 300, reply?.text);
    return momentOf(this.cluster.state);
  }

  enqueue(payload = 'hello'): Promise<Moment> {
    return this.call('POST', 'jobs/mail/run?wait=false', { payload });
  }

  /** Adds one segment. */
  async ship(payload?: string): Promise<Moment> {
    const moment = await this.enqueue(payload);
    await this.tick();
    return moment;
  }

  async takeScheduled(): Promise<string> {
    const name = backupName('test', this.cluster.nowMs);
    await this.store.put(name, packBackup(this.#items()), new AbortController().signal);
    return name;
  }

  files(kind: 'base' | 'log'): string[] {
    const paths = readdirSync(this.folder, { recursive: true, encoding: 'utf8' }).sort();
    return paths
      .filter((path) => path.includes(`/${kind}/`) && path.endsWith('.gz'))
      .map((path) => join(this.folder, path));
  }

  async span(timeline?: string, target: ReplayTarget = {}): Promise<Span> {
    return chooseSpan(await readSpans(this.store), { timeline, ...target });
  }

  async replayed(target: ReplayTarget = {}, timeline?: string): Promise<Moment> {
    return momentOf((await replay(await this.span(timeline, target), target, this.replaying)).state);
  }

  async *#items(): AsyncGenerator<readonly BackupItem[]> {
    const items = this.cluster.context.backend.backup({ isJobsOnly: false, hasOutputs: false });
    yield* await this.cluster.settled(items.then((all) => Readable.from(all).toArray()));
  }
}

export function momentOf(state: State): Moment {
  return { index: state.meta.appliedIndex, loggedMs: state.meta.loggedMs, hash: state.rowHash() };
}
