/**
 * Reads the whole state in the background, to find damage in rows that nothing else reads (decision 0061). A scrub runs after
 * each start and snapshot install, once the storage writes checksums, and then daily.
 *
 *   verify a snapshot ─┬─ matches the row hash ──► add checksums to the rows without one
 *                      └─ differs ──► confirm on a new snapshot ──► report the damage
 */
import type { Actor, ActorContext } from '../../actors/actor.ts';
import type { DiskSpaceMonitor } from '../../store/disk-space-monitor.ts';
import { endOfPrefix, type Row, type StorageSnapshot } from '../../store/storage.ts';
import { isFatal } from '../state/core/quarantine.ts';
import type { MetaRow } from '../state/model/rows.ts';
import type { CheckedStorage } from './checked-storage.ts';
import { RowSum } from './row-sum.ts';

export interface ScrubOptions {
  readonly storage: () => CheckedStorage;
  readonly meta: () => Pick<MetaRow, 'appliedIndex' | 'shortage'>;
  readonly diskSpace: Pick<DiskSpaceMonitor, 'poll' | 'shortage'>;
}

export type ScrubMessage =
  | { readonly type: 'poll' }
  | { readonly type: 'read'; readonly pass: Pass }
  | { readonly type: 'page'; readonly pass: Pass; readonly error: Error | null; readonly rows: readonly Row[] }
  | { readonly type: 'written'; readonly pass: Pass; readonly error: Error | null; readonly workMs: number };

interface Pass {
  readonly purpose: 'verify' | 'confirm' | 'add-checksums';
  readonly storage: CheckedStorage;
  readonly index: number;
  readonly sum: RowSum;
  snapshot: StorageSnapshot;
  from: string;
  /** The storage's counter when `snapshot` was taken. */
  plainReads: number;
}

const POLL_MS = 5_000;
const SCRUB_EVERY_MS = 24 * 3_600_000;
const PAGE = { to: endOfPrefix(''), limit: 400, enoughBytes: 128 * 1024 } as const;
/** Estimated CPU time on a slow core. It cannot be measured here, since LevelDB's threads spend much of it. */
const COST_MS = { page: 0.3, row: 0.005, byte: 0.000_01, rewrittenRow: 0.02 } as const;
/** The share of one core that a scrub may use. It hurries when it can, because its snapshot keeps obsolete files on disk. */
const CPU_SHARE = { busy: 0.02, quiet: 0.2 } as const;
/** A server is busy if it applies this many entries between two polls. */
const BUSY_ENTRIES = 50;

export function createScrubActor(options: ScrubOptions): (context: ActorContext<ScrubMessage>) => Actor<ScrubMessage> {
  return (context) => new ScrubActor(options, context);
}

class ScrubActor implements Actor<ScrubMessage> {
  readonly #options: ScrubOptions;
  readonly #context: ActorContext<ScrubMessage>;
  #isRunning = false;
  #startedMs = 0;
  /** The last completed scrub. */
  #last: { readonly storage: CheckedStorage; readonly hadChecksums: boolean; readonly startedMs: number } | null = null;
  #polledIndex: number;
  #isBusy = false;

  constructor(options: ScrubOptions, context: ActorContext<ScrubMessage>) {
    this.#options = options;
    this.#context = context;
    this.#polledIndex = options.meta().appliedIndex;
    for (const outcome of ['intact', 'damaged']) context.metrics.count('carillon_state_scrubs_total', { outcome }, 0);
    context.after(POLL_MS, { type: 'poll' });
  }

  receive(message: ScrubMessage): void {
    if (message.type === 'poll') return this.#poll();
    const { pass } = message;
    if (pass.storage !== this.#options.storage() || this.#isDiskLow) return this.#close(pass);
    if (pass.storage.damage !== null) return this.#finish(pass);
    if (message.type === 'read') return this.#read(pass);
    // As everywhere, the first I/O error stops the server.
    if (isFatal(message.error)) throw message.error;
    if (message.error !== null) return this.#close(pass);
    if (message.type === 'written') return this.#rest(pass, message.workMs);
    this.#takePage(pass, message.rows);
  }

  /** A scrub would keep the server from freeing space, so it starts again later. */
  get #isDiskLow(): boolean {
    return this.#options.meta().shortage !== undefined || this.#options.diskSpace.shortage !== null;
  }

  #poll(): void {
    this.#context.after(POLL_MS, { type: 'poll' }, POLL_MS / 10);
    const { appliedIndex } = this.#options.meta();
    this.#isBusy = appliedIndex - this.#polledIndex >= BUSY_ENTRIES;
    this.#polledIndex = appliedIndex;
    const [storage, last, nowMs] = [this.#options.storage(), this.#last, this.#context.clock.monotonic()];
    const isSame = last?.storage === storage && last.hadChecksums === storage.writesChecksums;
    if (isSame && nowMs - last.startedMs < SCRUB_EVERY_MS) return;
    this.#options.diskSpace.poll();
    if (this.#isRunning || this.#isDiskLow || storage.damage !== null) return;
    this.#startedMs = nowMs;
    this.#start('verify', storage);
  }

  #start(purpose: Pass['purpose'], storage: CheckedStorage): void {
    this.#isRunning = true;
    const index = this.#options.meta().appliedIndex;
    const { plainReads } = storage;
    const snapshot = storage.snapshot([''], 'scrub');
    this.#read({ purpose, storage, index, plainReads, sum: new RowSum(), snapshot, from: '' });
  }

  #read(pass: Pass): void {
    if (pass.purpose === 'add-checksums') {
      // With one snapshot for all pages, the disk would hold each rewritten row twice.
      pass.snapshot.close();
      pass.snapshot = pass.storage.snapshot([pass.from], 'scrub');
      pass.plainReads = pass.storage.plainReads;
    }
    pass.snapshot.scan({ ...PAGE, from: pass.from }, (error, rows) =>
      this.#context.self.send({ type: 'page', pass, error, rows }),
    );
  }

  #takePage(pass: Pass, rows: readonly Row[]): void {
    const last = rows.at(-1);
    if (last === undefined) return this.#endPass(pass);
    pass.from = `${last.key}\0`;
    const readMs = rows.reduce<number>((ms, { value }) => ms + COST_MS.row + value.length * COST_MS.byte, COST_MS.page);
    if (pass.purpose !== 'add-checksums') pass.sum.add(rows);
    if (pass.purpose !== 'add-checksums' || !hasPlainRows(pass)) return this.#rest(pass, readMs);
    const workMs = 2 * readMs + rows.length * COST_MS.rewrittenRow;
    pass.storage.addChecksums(
      rows.map(({ key }) => key),
      (error) => this.#context.self.send({ type: 'written', pass, error, workMs }),
    );
  }

  #rest(pass: Pass, workMs: number): void {
    this.#context.after(Math.ceil(workMs / CPU_SHARE[this.#isBusy ? 'busy' : 'quiet']), { type: 'read', pass });
  }

  #endPass(pass: Pass): void {
    if (pass.purpose === 'add-checksums') return this.#finish(pass);
    const damage = pass.sum.damage(pass.index);
    if (damage !== null && pass.purpose === 'confirm') {
      pass.snapshot.reportDamage?.(damage);
      return this.#finish(pass);
    }
    if (damage === null && !(pass.storage.writesChecksums && hasPlainRows(pass))) return this.#finish(pass);
    this.#close(pass);
    this.#start(damage === null ? 'add-checksums' : 'confirm', pass.storage);
  }

  #finish(pass: Pass): void {
    const { clock, metrics } = this.#context;
    const { storage } = pass;
    this.#close(pass);
    this.#last = { storage, hadChecksums: storage.writesChecksums, startedMs: this.#startedMs };
    metrics.count('carillon_state_scrubs_total', { outcome: storage.damage === null ? 'intact' : 'damaged' });
    metrics.gauge('carillon_state_scrub_seconds', (clock.monotonic() - this.#startedMs) / 1_000);
  }

  #close({ snapshot }: Pass): void {
    snapshot.close();
    this.#isRunning = false;
  }
}

function hasPlainRows({ storage, plainReads }: Pass): boolean {
  return storage.plainReads > plainReads;
}
