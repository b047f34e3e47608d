/**
 * The main thread's part in the switch to data format 2.
 *
 *   able ──all are──► prepared ──switch entry──► hold writes ──► the host converts ──► stop all but HTTP and attempts
 */
import type { SwitchStage } from '../executors/protocol.ts';
import type { Storage } from '../store/storage.ts';
import assert from 'node:assert/strict';
import { askPromise } from '../actors/ask.ts';
import type { Check } from '../api/health-checks.ts';
import { DiskReader } from '../api/reads/disk-reader.ts';
import type { HttpTransport } from '../api/transports/fastify-server.ts';
import type { NatsService } from '../api/transports/nats-service.ts';
import { CodedError, messageOf } from '../base/errors.ts';
import { pauseFor, SystemClock, stopBackgroundTimers } from '../base/system-clock.ts';
import { type Log, silentLog } from '../base/telemetry.ts';
import type { NodeSettings } from '../cli/settings/table.ts';
import type { NodeExecutors } from '../cli/startup/node-executors.ts';
import type { StopProcess } from '../cli/startup/node-parts.ts';
import { readPrograms } from '../executors/programs/system-programs.ts';
import type { Converter, HandOver, Host } from '../format-1/contract.ts';
import { kindOf } from '../jobs/executor-kinds/executor-kinds.ts';
import type { RunningNode } from '../node/node.ts';
import { serversOf } from '../raft/model/membership.ts';
import { readMeta } from '../scheduler/state/core/state.ts';
import { isPartial } from '../scheduler/state/model/meta-fields.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { NodeRow } from '../scheduler/state/model/rows.ts';
import { hasOldWaits } from '../scheduler/state/queue/job-queue.ts';
import type { Progress } from '../scheduler/storage/state-actor.ts';
import { openCurrentState } from '../scheduler/storage/state-names.ts';
import type { Disk } from '../store/disk.ts';
import { ChangedKeys, oldState } from './old-state.ts';
import { RequestGate } from './request-gate.ts';
import { deferSignals } from './signals.ts';

interface Parts {
  readonly node: RunningNode;
  readonly http: HttpTransport;
  readonly disk: Disk;
  readonly log: Log;
  readonly onStopProcess: StopProcess;
}

const POLL_MS = 1_000;
const STARTING_POLL_MS = 100;
/** The leader asks every second. After a longer break, the converter must catch up before the switch. */
const STALE_MS = 5_000;
const GRACE_MS = 250;
const STORE_MS = 60_000;
/** How long a single server postpones its readiness while the switch entry does not come. */
const ALONE_MS = 30_000;
/** Indexing the waits of a quarantined job may succeed, so it is not reported at once. */
const INDEXING_MS = 5_000;

export class FormatSwitch {
  /** Set when the hand-over is complete. */
  result: HandOver | null = null;
  readonly #host: Host;
  readonly #clock = new SystemClock({ unref: true });
  readonly #serving = deferred<boolean>();
  readonly #halted = deferred<void>();
  readonly #flushed = deferred<void>();
  readonly #converted = deferred<void>();
  #haltedBy: Progress['halted'] = null;
  #parts: Parts | undefined;
  #gate: RequestGate | undefined;
  #detachExecutors = (): void => {};
  #obstacle: string | null = null;
  #isServing = false;
  #isAlone = true;
  #isStopping = false;
  #isAble = false;
  readonly #changedKeys = new ChangedKeys();
  /** The storage that the changed keys refer to, and its name. A snapshot replaces first the name, then the handle. */
  #source: { name?: string; storage?: Storage } = {};
  #preparing: Promise<void> | null = null;
  #isPrepared = false;
  /** Monotonic time at which the leader last asked to prepare. */
  #askedMs = Number.NEGATIVE_INFINITY;
  #preparingMs = 0;

  constructor(host: Host) {
    this.#host = host;
    if (host.converter === null) this.#serve();
  }

  /** Announced in this server's heartbeats. */
  get stage(): SwitchStage | null {
    if (!this.#isAble) return null;
    return this.#isPrepared && this.#clock.monotonic() - this.#askedMs < STALE_MS ? 'prepared' : 'able';
  }

  /** Lets the converter catch up with the state, unless it is already doing so. */
  prepare(): void {
    const [parts, { converter }] = [this.#parts, this.#host];
    if (!this.#isAble || this.#haltedBy !== null || parts?.node.consensus == null || converter === null) return;
    const startMs = this.#clock.monotonic();
    this.#isPrepared &&= startMs - this.#askedMs < STALE_MS;
    this.#askedMs = startMs;
    if (this.#preparing !== null) return;
    const { reader } = parts.node.consensus;
    const storage = reader();
    if (storage !== this.#source.storage) this.#changedKeys.forget();
    this.#source.storage = storage;
    const run = async (): Promise<void> => {
      const isPrepared = await converter.prepare(
        oldState(storage, this.#changedKeys, () => this.#isStopping),
        parts.log,
      );
      if (!this.#isPrepared && !this.#isStopping) queueMicrotask(() => parts.node.work.executor.send({ type: 'beat' }));
      this.#isPrepared = isPrepared;
    };
    this.#preparing = run()
      .catch((error: unknown) => (reader() === storage ? this.#fail(error) : this.#changedKeys.forget()))
      .finally(() => {
        this.#preparing = null;
        this.#preparingMs += this.#clock.monotonic() - startMs;
      });
  }

  #fail(error: unknown): void {
    if (this.#isStopping) return;
    const isStorage = (error as { readonly code?: unknown } | undefined)?.code === 'storage-failed';
    this.#parts?.onStopProcess(
      isStorage ? new CodedError('storage-failed', messageOf(error)) : error,
      'the conversion',
    );
  }

  get hasConverter(): boolean {
    return this.#host.converter !== null;
  }

  /** Resolves to false if the server converts during its start-up, and so never reports that it is up. */
  get isServing(): Promise<boolean> {
    return this.#serving.promise;
  }

  get converted(): Promise<void> {
    return this.#converted.promise;
  }

  openExecutors({ executorsDir }: NodeSettings, directory: string): NodeExecutors {
    const opened = this.#host.openExecutors(directory);
    this.#detachExecutors = () => opened.detach();
    // The host has already logged the invalid ones.
    const programs = new Map([...readPrograms(executorsDir, silentLog)].map(([name, { kind }]) => [name, kind]));
    const executors = new Map(
      [...opened.executors].filter(([name]) => kindOf(name) !== undefined || programs.has(name)),
    );
    return { executors, programs, executorsHere: () => opened.executorsHere().filter((name) => executors.has(name)) };
  }

  onProgress({ halted, storedIndex, appliedIndex, storageName, flushedKeys = [] }: Progress): void {
    if (storageName !== this.#source.name) this.#changedKeys.forget();
    this.#source.name = storageName;
    this.#changedKeys.add(flushedKeys);
    if (!halted) return;
    this.#haltedBy = halted;
    this.#serving.resolve(false);
    this.#halted.resolve();
    if (storedIndex >= appliedIndex) this.#flushed.resolve();
  }

  annotate(check: Check): Check {
    const isConverting = this.#haltedBy !== null || (!this.#isServing && this.#isAlone);
    if (this.#obstacle === null && !isConverting) return check;
    const detail = [check.detail, this.#obstacle ?? 'converting the state to data format 2'].filter(Boolean).join('; ');
    return { ...check, isOk: check.isOk && this.#isServing, detail };
  }

  /** Call before `http` receives requests. */
  async start(parts: Parts): Promise<void> {
    const { converter } = this.#host;
    if (converter === null) return;
    this.#parts = parts;
    const fail = (error: unknown): void => this.#fail(error);
    const sinceMs = this.#clock.monotonic();
    const poll = async (): Promise<void> => {
      const obstacle = await converter.whyNotReady();
      if (this.#isStopping || this.#haltedBy !== null) return;
      this.#assess(parts, obstacle, this.#clock.monotonic() - sinceMs);
      this.#clock.after(this.#isServing ? POLL_MS : STARTING_POLL_MS, () => void poll().catch(fail));
    };
    await poll();
    this.#convert(parts, converter).catch(fail);
  }

  /** Resolves to true after the conversion, or to false if `stopped` comes first. */
  async isHandOverBefore(stopped: Promise<void>, service: NatsService | null): Promise<boolean> {
    void this.#halted.promise.then(() => service?.holdWrites());
    const isHandOver = await Promise.race([stopped.then(() => false), this.converted.then(() => true)]);
    this.#isStopping = true;
    this.#isAble = false;
    this.#serving.resolve(false);
    return isHandOver;
  }

  /** Stops the server, except for its HTTP socket, NATS and its running attempts. */
  async handOver(
    url: string,
    service: NatsService | null,
    closeNode: () => Promise<Pick<HandOver, 'managedNats' | 'devNats'>>,
  ): Promise<void> {
    const gate = this.#gate;
    assert(this.#parts !== undefined && gate !== undefined);
    const { node, http } = this.#parts;
    const repeatSignals = deferSignals();
    this.#detachExecutors();
    const stored = await askPromise(node.work.executor, { type: 'hand-over' }, STORE_MS);
    const status = await askPromise(node.work.executor, { type: 'inspect' }, STORE_MS);
    if (stored.type !== 'answer' || status.type !== 'answer' || status.answer.type !== 'state')
      throw new CodedError('storage-failed', 'the results of finished attempts could not be stored');
    const answered = [service?.holdAll(GRACE_MS), gate.holdAll(GRACE_MS)] as const;
    // All servers may have just started. Clients give up at once if a request has no responders.
    if (this.#haltedBy === 'at-switch') service?.setReady(true);
    node.consensus?.calls.send({ type: 'let-go' });
    node.work.workers?.close();
    const [natsService] = await Promise.all(answered);
    const natsServer = await closeNode();
    stopBackgroundTimers();
    this.result = {
      firstSession: status.answer.firstSession,
      natsService,
      ...natsServer,
      server: http.instance.server,
      url,
      release() {
        gate.release();
        repeatSignals();
      },
    };
  }

  #assess({ node, log }: Parts, ofHost: string | null, upMs: number): void {
    assert(node.consensus !== null);
    const meta = readMeta(node.consensus.reader());
    const isStuck =
      meta.quarantined !== undefined && meta.featureLevel === 10 && hasOldWaits({ meta }) && upMs > INDEXING_MS;
    const ofState = isPartial(meta)
      ? 'a restore is in progress'
      : isStuck
        ? 'a quarantined job has waiting runs: release or delete it'
        : null;
    this.#report(ofHost ?? ofState, log);
    // A server that sees its own session has caught up with the leader.
    const hasCaughtUp =
      new DiskReader(node.consensus.reader).get<NodeRow>(keys.node(node.self.node))?.boot === node.self.boot;
    const configuration = node.configuration()?.configuration;
    this.#isAlone =
      (configuration === undefined ? node.self.voters : serversOf(configuration)).join() === node.self.node;
    const isOverdue = this.#preparing === null && upMs - this.#preparingMs > ALONE_MS;
    const wasAble = this.#isAble;
    this.#isAble = this.#obstacle === null && (hasCaughtUp || this.#isAlone);
    if (this.#isAlone && hasCaughtUp) this.prepare();
    if (this.#isAble !== wasAble || !this.#isServing) node.work.executor.send({ type: 'beat' });
    if (!this.#isAlone || this.#obstacle !== null || isOverdue) this.#serve();
  }

  #serve(): void {
    this.#isServing = true;
    this.#serving.resolve(true);
  }

  #report(reason: string | null, log: Log): void {
    const obstacle = reason && `cannot convert to data format 2: ${reason}`;
    if (obstacle !== null && this.#obstacle === null) log.warn(obstacle);
    this.#obstacle = obstacle;
  }

  async #convert({ node, http, disk, log }: Parts, converter: Converter): Promise<void> {
    await this.#halted.promise;
    this.#gate = new RequestGate(http.instance.server);
    await this.#flushed.promise;
    await this.#preparing;
    if (node.consensus?.reader() !== this.#source.storage) this.#changedKeys.forget();
    if (this.#haltedBy === 'at-switch') {
      for (;;) {
        this.#report(await converter.whyNotReady(), log);
        if (this.#isStopping) return;
        if (this.#obstacle === null) break;
        await pauseFor(POLL_MS);
      }
      const { storage } = await openCurrentState(disk);
      await converter
        .convert(
          oldState(storage, this.#changedKeys, () => this.#isStopping),
          log,
        )
        .finally(() => storage.close());
    } else log.info('the cluster has switched to data format 2: this server will get the new state from the leader');
    this.#converted.resolve();
  }
}

function deferred<Value>(): { readonly promise: Promise<Value>; readonly resolve: (value: Value) => void } {
  let resolve = (_value: Value): void => {};
  const promise = new Promise<Value>((settle) => {
    resolve = settle;
  });
  return { promise, resolve };
}
