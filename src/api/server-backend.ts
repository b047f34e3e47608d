/** The production backend. Writes go to the actor that forwards them to the leader; reads use the state on disk. */

import type { ActorRef, AskOutcome } from '../actors/actor.ts';
import { askPromise } from '../actors/ask.ts';
import { type BackupScope, refusePartial } from '../backup/state-items.ts';
import type { CallsAnswer, CallsMessage, SubmitAnswer } from '../calls/calls-message.ts';
import type { MembershipAnswer, MembershipRequest } from '../calls/membership-requests.ts';
import type { Schedules } from '../scheduler/leader/planning/schedules.ts';
import type { Submission } from '../scheduler/state/model/intent.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import { tokenReads } from './access/reads.ts';
import { type CapRequest, WaitingCaps } from './access/waiting-caps.ts';
import { StoredAgents } from './agents/stored-agents.ts';
import { clusterChecks } from './health-checks.ts';
import { AttentionReader } from './problems/attention-reader.ts';
import { auditReads } from './audit/reads.ts';
import type { Failed, HealthView, Submitted } from './backend.ts';
import { backfillReads } from './backfills/reads.ts';
import { BackupStreams } from './backup/backup-streams.ts';
import { calendarReads } from './calendars/reads.ts';
import { ClusterInfoCache } from './cluster/cluster-info.ts';
import { type ClusterSources, clusterReads } from './cluster/reads.ts';
import { whyNoLeader } from './cluster/state-checks.ts';
import { failureReads } from './failures/reads.ts';
import { fireReads } from './fires/reads.ts';
import { jobReads } from './jobs/reads.ts';
import { notificationReads } from './notifications/reads.ts';
import { CurrentProblems } from './problems/current-problems.ts';
import { queueScheduleReads } from './queue-schedules/reads.ts';
import { QueueReader } from './queues/list-queues.ts';
import { queueReads } from './queues/reads.ts';
import { EnqueueGroups } from './runs/enqueue-groups.ts';
import { executionReads, type OutputSources } from './runs/execution-reads.ts';
import { runReads } from './runs/reads.ts';
import { WaitingRuns } from './runs/waiting-runs.ts';
import { secretReads } from './secrets/reads.ts';
import { selectionReads } from './selection/reads.ts';
import { readJob } from './state/await-stored.ts';
import type { ChangeFeed, ChangeListener, JobNames } from './state/change-feed.ts';
import { Freshness } from './state/freshness.ts';
import { JobIndex } from './state/job-index.ts';
import { ReadableState, type ReadableStateOptions } from './state/readable-state.ts';
import { storedState } from './state/stored-state.ts';
import { statisticsReads } from './statistics/reads.ts';
import { WorkflowReader } from './workflows/reads.ts';

export interface ServerBackendOptions extends ReadableStateOptions, ClusterSources, OutputSources {
  readonly cluster: string;
  readonly clusterUuid: string;
  readonly version: string;
  readonly schedules: Schedules;
  readonly changes: ChangeFeed;
  readonly names: JobNames;
  readonly calls: ActorRef<CallsMessage, CallsAnswer>;
  readonly checks: () => HealthView['checks'];
  readonly metrics: () => Promise<string>;
}

const BACKUP_SEARCH_MS = 1_000;
const SUBMIT_MS = 15_000;
/** Longer than a membership change's own timeouts for finding a leader and getting its response. */
const MEMBERSHIP_MS = 15_000;

export type ServerBackend = ReturnType<typeof serverBackend>;

export function serverBackend(options: ServerBackendOptions) {
  const { reader, changes, progressNow, clock, calls, schedules } = options;
  const readable = new ReadableState(options);
  const jobIndex = new JobIndex({ reader, changes, clock, notifiedIndex: () => progressNow().storedIndex });
  const state = storedState(reader, readable, jobIndex);
  const { stored, meta, records } = state;
  const waiting = new WaitingRuns(reader, clock);
  const executions = executionReads(state, options);
  // Do not wait: a finished attempt's output is stored by now, or never will be.
  const readOutput = (execution: string, forMs: number): Promise<Uint8Array | undefined> =>
    executions.output(execution, Number.POSITIVE_INFINITY, { forMs, waitMs: 0 });
  const freshness = new Freshness({
    clock,
    // Only the linearizable read matters, not the job. A job read is used because it does not wait for a flush.
    confirm: () =>
      readJob(options.state, '', true).then(
        () => true,
        () => false,
      ),
    hasLeader: () => progressNow().leader !== null,
    loggedMs: () => meta()?.loggedMs ?? 0,
  });
  const groups = new EnqueueGroups(clock);
  const caps = new WaitingCaps({ reader, jobIndex, clock, stored });
  const facts = new ClusterInfoCache(reader, options.cluster);
  const clusterProblems = new CurrentProblems(clock);
  const queues = new QueueReader(reader, clock);
  const backups = new BackupStreams({
    ...{ uuid: options.clusterUuid, version: options.version, clock },
    takeSnapshot: (starts) => reader.snapshot(starts, 'backup'),
    readOutput: (execution) => readOutput(execution, BACKUP_SEARCH_MS),
  });
  const isLeading = (): boolean => {
    const { role, isReady } = progressNow();
    return role === 'leader' && isReady;
  };
  /** Everything that `agents` and `attention` build on. */
  const base = {
    jobs: jobReads(state, readable, waiting, { clock, isLeading }),
    runs: runReads(state, { calls, schedules, clock, waiting, liveNodes: () => facts.newest.nodes }),
    executions,
    fires: fireReads(state, schedules),
    failures: failureReads(state),
    queues: queueReads(state, queues),
    queueSchedules: queueScheduleReads(state, schedules),
    selection: selectionReads(state, { reader, clock, readOutput }),
    statistics: statisticsReads(state),
    audit: auditReads(state),
    notifications: notificationReads(state),
    tokens: tokenReads(state),
    secrets: secretReads(state),
    calendars: calendarReads(state),
    cluster: clusterReads(state, options, facts),
    backfills: backfillReads(state),
    workflows: new WorkflowReader(state),
    async submit(submission: Submission, waitMs?: number): Promise<Submitted | Failed> {
      const message = { type: 'submit', submission, ...(waitMs === undefined ? {} : { waitMs }) } as const;
      const send = (respond: (outcome: AskOutcome<CallsAnswer>) => void): void =>
        calls.ask(message, SUBMIT_MS + (waitMs ?? 0), respond);
      const outcome = await ('isUnbatched' in submission.intent ? groups.submit(send) : new Promise(send));
      if (outcome.type === 'failed') return unknown('the request was accepted but not answered');
      const answer = outcome.answer as SubmitAnswer;
      if (answer.type === 'failed')
        return answer.code === 'no-leader' ? withoutLeader(answer, options.checks()) : answer;
      return answer.finished === undefined ? answer.result : { ...answer.result, finished: answer.finished };
    },
    isLeading,
    async catchUp(): Promise<void> {
      await readable.stored(true);
    },
  };
  const attention = new AttentionReader({
    ...{ reader, clock, backend: base, stored },
    jobs: (index) => jobIndex.entries(index),
    growth: (uid, spanMs) => queues.growth(uid, spanMs),
  });
  return {
    ...base,
    attention,
    agents: new StoredAgents(reader, base, clock, stored),
    schedules,
    waitingCap: (request: CapRequest) => caps.capFor(request),
    async membership(request: MembershipRequest): Promise<MembershipAnswer> {
      const outcome = await askPromise(calls, { type: 'membership', request }, MEMBERSHIP_MS);
      if (outcome.type === 'answer') return outcome.answer as MembershipAnswer;
      return { type: 'failed', code: 'outcome-unknown', message: `the request was not answered: ${outcome.message}` };
    },
    async staleness() {
      await readable.started();
      return freshness.staleness();
    },
    async backup(wanted: BackupScope) {
      await stored();
      refusePartial(meta() ?? {});
      return backups.take(wanted);
    },
    listen: (listener: ChangeListener) =>
      changes.listen((changed, index) => listener(options.names.named(changed), index)),
    health(): Promise<HealthView> {
      const { leader, term, appliedIndex, commitIndex } = progressNow();
      const row = leader === null ? undefined : reader.get(keys.node(leader));
      return Promise.resolve({
        isLeader: base.isLeading(),
        leader: leader === null ? null : { node: leader, name: row?.name ?? leader },
        term,
        appliedIndex,
        commitIndex,
        checks: [
          ...options.checks(),
          ...queues.checks(),
          ...attention.checks(),
          ...clusterChecks(clusterProblems.list()),
        ],
      });
    },
    metrics: options.metrics,

    // The rest is for the node, and is not part of `Backend`.
    records,
    clusterProblems,
    refreshFacts: () => facts.refresh(),
    /** The number of delayed runs of all jobs. Without timers there are none, and the job index is not refreshed. */
    async delayedRuns(): Promise<number> {
      const index = await stored();
      let delayed = 0;
      if ((meta()?.later ?? 0) === 0) return delayed;
      for (const { queue } of await jobIndex.entries(index)) delayed += queue?.delayed ?? 0;
      return delayed;
    },
    /** Warms up before the first request. On failure, the first request retries and reports the error. */
    readAhead(): void {
      // Confirm now: if the leader were lost later, the first read would wait for a new one.
      readable.confirm().catch(() => {});
      freshness.watch();
      // Loading the job index takes seconds with 100,000 jobs.
      jobIndex.entries(0).catch(() => {});
      queues.watch(() => jobIndex.entries(0));
    },
    /** Call before closing the storage. */
    close(): void {
      freshness.close();
      queues.close();
      jobIndex.close();
    },
  };
}

function withoutLeader(answer: Failed, checks: HealthView['checks']): Failed {
  const why = whyNoLeader(checks);
  return why === undefined ? answer : { ...answer, message: `the call was not carried out: ${why}` };
}

function unknown(message: string): Failed {
  return { type: 'failed', code: 'outcome-unknown', message: `${message}: repeat it with the same request id` };
}
