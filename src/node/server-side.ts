/**
 * Connects a server's API backend to its consensus side (Raft, the state machine and the scheduler), on whichever
 * thread that runs. It tracks the updates that side sends, and serves clients from the state on disk.
 *
 *   consensus ──► progress, membership, deleted jobs ──► `ServerSide` ──► `ServerBackend` ──► HTTP and NATS API
 */

import type { ActorRef } from '../actors/actor.ts';
import type { ActorSystem } from '../actors/system.ts';
import { UsedCalendars } from '../api/calendars/used-calendars.ts';
import {
  damageChecks,
  diskSpaceCheck,
  isJobGone,
  leaderCheck,
  logCheck,
  type Reachability,
  serversCheck,
  sessionCheck,
  stateCheck,
} from '../api/cluster/state-checks.ts';
import { eachAssigned } from '../api/runs/list-executions.ts';
import { secretsOfRun } from '../api/runs/run-secrets.ts';
import { type ServerBackend, serverBackend } from '../api/server-backend.ts';
import {
  type BackendMessage,
  ChangeFeed,
  createBackendActor,
  JobNames,
  NO_PROGRESS,
} from '../api/state/change-feed.ts';
import { DiskReader } from '../api/state/disk-reader.ts';
import type { StartedAttempt } from '../api/workers/worker-orders.ts';
import { CodedError } from '../base/errors.ts';
import { readOutput } from '../executors/results/output-store.ts';
import { OUTPUT_BYTES_MAX } from '../executors/spec-of-order.ts';
import { timeLimitMs } from '../jobs/executor-kinds/job-limits.ts';
import { parseAttemptId, partsOfRun } from '../jobs/ids.ts';
import { fullJob } from '../jobs/job.ts';
import { isSuspect } from '../jobs/runs/retry.ts';
import { withRunOptions } from '../jobs/runs/run-options.ts';
import { serversOf } from '../raft/model/membership.ts';
import { Schedules } from '../scheduler/leader/planning/schedules.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { NodeRow } from '../scheduler/state/model/rows.ts';
import { findAttempt } from '../scheduler/state/model/run-lookup.ts';
import { acceptsLateResult } from '../scheduler/state/runs/redelivery.ts';
import type { ConfigurationMessage, Progress } from '../scheduler/storage/state-actor.ts';
import type { DamageStatus } from '../store/damage-status.ts';
import type { DiskSpaceMonitor } from '../store/disk-space-monitor.ts';
import type { ConsensusHandle, NodeConfig, Platform } from './platform.ts';
import type { Self } from './self.ts';
import type { Work } from './work.ts';

export interface ServerSideOptions {
  readonly config: NodeConfig;
  readonly platform: Platform;
  readonly self: Self;
  readonly system: ActorSystem;
  readonly diskSpace: DiskSpaceMonitor;
  readonly damage: DamageStatus;
}

export class ServerSide {
  readonly actor: ActorRef<BackendMessage>;
  /** The state machine's progress; null until the first update. */
  progress: Progress | null = null;
  /** The committed Raft membership in this server's log; null until it is known. */
  configuration: ConfigurationMessage | null = null;
  /** The output store actor; null until the work side has started. */
  output: Work['output'] = null;
  /** This and `backend` are null until `open` is called. */
  consensus: ConsensusHandle | null = null;
  backend: ServerBackend | null = null;
  isDraining = false;
  readonly #options: ServerSideOptions;
  readonly #changes = new ChangeFeed((isOn) => this.consensus?.stateActor.send({ type: 'follow', isOn }));
  #reader: DiskReader | null = null;
  #names: JobNames | null = null;
  #servers: readonly string[] | null = null;

  constructor(options: ServerSideOptions) {
    this.#options = options;
    this.actor = options.system.spawn<BackendMessage>({
      name: 'backend',
      create: createBackendActor({
        onProgress: (progress) => {
          this.progress = progress;
          this.consensus?.follow(progress);
          this.#changes.onProgress(progress);
        },
        onConfiguration: (message) => this.#configure(message),
        onNatsProblem: ({ purpose, problem }) => options.platform.onNatsProblem?.(purpose, problem),
        onDamage: ({ report }) => options.damage.update(report),
        onJobDeleted: (uid, name) => {
          this.output?.send({ type: 'forget-job', uid });
          this.#names?.keep(uid, name);
        },
      }),
    });
  }

  /** The current server ids, as the same array until they change. */
  get servers(): readonly string[] {
    const { platform, self } = this.#options;
    return this.#servers ?? platform.servers?.() ?? self.voters;
  }

  /** Null until the state is open. */
  get reader(): DiskReader | null {
    return this.#reader;
  }

  /** Whether a job was deleted, as far as this server knows. */
  isJobGone(uid: string): boolean {
    return this.#reader !== null && isJobGone(this.#reader, uid);
  }

  rowOf(node: string): NodeRow | undefined {
    return this.#reader?.get(keys.node(node));
  }

  /** Whether the attempt was assigned to `node`. Asks the leader only if this server does not know the attempt. */
  async isAssignee(execution: string, node: string): Promise<boolean> {
    if (parseAttemptId(execution) === undefined) return false;
    const assignee = (): string | undefined => (this.#reader && findAttempt(this.#reader, execution))?.row.node;
    if (this.backend === null) throw new CodedError('stopped', 'the state is not open yet');
    if (assignee() === undefined) await this.backend.catchUp();
    return assignee() === node;
  }

  /** Returns the nodes with assigned attempts. */
  async assignees(): Promise<ReadonlySet<string>> {
    const nodes = new Set<string>();
    await this.backend?.catchUp();
    if (this.#reader !== null) await eachAssigned(this.#reader, (_run, { node }) => nodes.add(node));
    return nodes;
  }

  /** Returns those of the given attempts that are still assigned to `node`. */
  async assignedAttempts(node: string, executions: readonly string[]): Promise<readonly StartedAttempt[]> {
    const [reader, backend] = [this.#reader, this.backend];
    if (reader === null || backend === null) return [];
    // Catching up forces a flush, which thousands of idle workers must not cause. A job read confirms the leader too.
    await (executions.length > 0 ? backend.catchUp() : backend.jobs.toRun('', true));
    return executions.flatMap((id) => {
      const parts = parseAttemptId(id);
      if (parts === undefined) return [];
      const [uid] = partsOfRun(parts.run);
      const { row, run } = findAttempt(reader, id) ?? {};
      const job = reader.get(keys.job(uid));
      if (row?.node !== node || run === undefined || job === undefined) return [];
      const isLate = acceptsLateResult(reader, row);
      if (row.state !== 'assigned' && !isLate) return [];
      const own = withRunOptions(fullJob(job.job), run.options);
      return [
        {
          ...{ execution: id, run: run.id, job: run.job, graceMs: own.graceMs, startedAtMs: row.assignedMs },
          ...(isLate ? { isLate } : {}),
          ...(isSuspect(run) ? { isSuspect: true as const } : {}),
          ...(row.leaseMs === undefined ? {} : { leaseMs: row.leaseMs }),
          outputBytesMax: OUTPUT_BYTES_MAX,
          timeoutMs: timeLimitMs(own) || null,
          masked: secretsOfRun(reader, run.id, this.#options.platform.secretBox),
        },
      ];
    });
  }

  open(consensus: ConsensusHandle, { output, outputStorage }: Work): void {
    const { config, platform, self } = this.#options;
    const reader = new DiskReader(consensus.reader);
    const names = new JobNames(reader);
    const calendars = new UsedCalendars(reader);
    this.consensus = consensus;
    this.#reader = reader;
    this.#names = names;
    this.backend = serverBackend({
      cluster: config.cluster,
      clusterUuid: self.clusterUuid,
      version: config.version,
      clock: platform.clock,
      reader,
      schedules: new Schedules(platform.zones, reader),
      changes: this.#changes,
      names,
      calls: consensus.calls,
      servers: () => this.servers,
      waitingServers: () => platform.waitingServers?.() ?? [],
      heardName: (node) => platform.heardName?.(node),
      holdOf: (node) => (node === self.node ? self.heldLevel : platform.heardHold?.(node)),
      reachable: () => {
        const heard = platform.heardNodes?.();
        return typeof heard === 'string' ? undefined : heard;
      },
      isMember: () => platform.isMember?.() ?? true,
      state: consensus.stateActor,
      progressNow: () => this.progress ?? NO_PROGRESS,
      readOutput: (execution) => (outputStorage === null ? undefined : readOutput(outputStorage, execution)),
      outputs: output,
      checks: () => [...this.#checks(reader), ...calendars.checks(platform.clock.now())],
      metrics: platform.metricsText ?? (() => Promise.resolve('')),
    });
  }

  #configure(message: ConfigurationMessage): void {
    // A joining server has no entries yet, and an uncommitted change may still be rolled back.
    if (message.index === 0 || !message.isCommitted) return;
    this.#servers = serversOf(message.configuration);
    this.configuration = message;
    this.#options.platform.onConfiguration?.(message);
    this.#changes.onConfiguration();
  }

  #checks(reader: DiskReader) {
    const { config, platform, self, diskSpace } = this.#options;
    const { isDraining } = this;
    const [leader, reachability] = [this.progress?.leader ?? null, this.#reachability];
    return [
      leaderCheck(reader, leader, reachability),
      { name: 'not-draining', isOk: !isDraining, detail: isDraining ? 'the node is about to stop' : '' },
      logCheck(this.progress ?? {}),
      stateCheck(reader, platform.clock.now()),
      ...damageChecks(this.#options.damage.reports),
      sessionCheck(reader, self, config.slots),
      diskSpaceCheck(reader, diskSpace.shortage),
      // Without a leader, the leader check already lists the unreachable servers.
      ...(leader === null ? [] : [serversCheck(reader, reachability)]),
      ...(platform.checks?.() ?? []),
    ];
  }

  get #reachability(): Reachability {
    const { platform, self } = this.#options;
    const voters = this.configuration?.configuration.voters ?? self.voters;
    const heard = platform.heardNodes === undefined ? new Set(voters) : platform.heardNodes();
    return { voters, heard, standing: this.progress };
  }
}
