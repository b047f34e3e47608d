/**
 * A rehearsal simulates the cluster's leader over a period. The scheduler and state machine are the production code.
 * Time is virtual, log entries commit immediately, the state is in memory, and jobs only take time without running.
 *
 *   scheduler actor ──propose──► log ──apply──► events ──► scheduler actor ──► nodes in time ──propose──► …
 *                                                 └──────► findings
 */
import { type Actor, type ActorRef, LARGE_MAILBOX, type Reply } from '../../actors/actor.ts';
import { ActorSystem } from '../../actors/system.ts';
import type { Clock } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { seededRandom } from '../../base/random.ts';
import { noMetrics, silentLog } from '../../base/telemetry.ts';
import { VirtualTime } from '../../base/virtual-time.ts';
import { type Job, shortJob } from '../../jobs/job.ts';
import type { Pause } from '../../jobs/pause.ts';
import type { SharedLimit } from '../../jobs/placement/concurrency-limit.ts';
import type { Zones } from '../../jobs/schedule/time/zone.ts';
import { DEFAULT_TIMING } from '../../node/self.ts';
import type { RaftAnswer, RaftRequest } from '../../raft/model/raft-protocol.ts';
import { ClusterTime } from '../../scheduler/leader/cluster-time.ts';
import type { SchedulerMessage } from '../../scheduler/leader/leader.ts';
import { openChain } from '../../scheduler/leader/planning/chain.ts';
import { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import { createSchedulerActor } from '../../scheduler/leader/scheduler-actor.ts';
import { apply } from '../../scheduler/state/apply.ts';
import { jobNamed, statusRow } from '../../scheduler/state/core/apply-context.ts';
import { State } from '../../scheduler/state/core/state.ts';
import { hasReachedMaxRuns } from '../../scheduler/state/limits/max-runs.ts';
import { type ClientCommand, type Command, decodeCommand } from '../../scheduler/state/model/command.ts';
import { KNOWN_LEVEL } from '../../scheduler/state/model/feature-level.ts';
import type { CompleteAnswer } from '../../scheduler/state/model/intent.ts';
import type { NodeRow } from '../../scheduler/state/model/rows.ts';
import type { RunRow } from '../../scheduler/state/model/run-row.ts';
import type { ClusterSettings } from '../../scheduler/state/model/settings.ts';
import { VolatileStorage } from '../../store/sorted-rows.ts';
import { type Finding, Findings } from './findings.ts';
import { type NodeGone, SimulatedNodes } from './simulated-nodes.ts';
import { type Activities, type JobActivity, whyIdle } from './stopped-jobs.ts';

export interface Scenario {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly zones: Zones;
  readonly settings: ClusterSettings;
  /** Parents first. */
  readonly jobs: readonly ScenarioJob[];
  readonly nodes: readonly ScenarioNode[];
  readonly limits: readonly Pick<SharedLimit, 'name' | 'units' | 'rate'>[];
  readonly calendars: readonly { readonly name: string; readonly closed: readonly string[] }[];
  readonly tookMs: (job: Job, run: RunRow) => number;
  readonly runsMax: number;
}

export interface ScenarioJob {
  readonly job: Job;
  /** The anchor for interval schedules such as `@every 7m`. */
  readonly createdMs: number;
  readonly paused: Pause | null;
}

export interface ScenarioNode
  extends Pick<NodeRow, 'node' | 'name' | 'isServer' | 'tags' | 'slots' | 'version' | 'executors'> {
  readonly isDrained: boolean;
  /** When the node fails; absent if it never does. */
  readonly goneMs?: number;
}

export interface Rehearsed {
  readonly findings: readonly Finding[];
  readonly runs: number;
  /** By job name. */
  readonly jobs: Activities;
  /** Where the simulation ended, which is earlier than requested if it hit `runsMax`. */
  readonly untilMs: number;
}

/**
 * The scheduler's periodic checks can be rare here, because the clock never jumps and no event is lost. Polling is
 * needed only to reassign runs that wait for a failed node.
 */
const PACE = { sweepMs: 24 * 3_600_000, pollMs: 10_000 };
/** Once this many state rows have changed, they are flushed to the in-memory storage, which keeps them as bytes. */
const CHANGED_ROWS_MAX = 20_000;
const DOWN_MS = DEFAULT_TIMING.leaseMs + DEFAULT_TIMING.marginMs;

export function rehearse(scenario: Scenario): Rehearsed {
  const rehearsal = new Rehearsal(scenario);
  return rehearsal.run();
}

class Rehearsal implements Actor<RaftRequest, RaftAnswer> {
  readonly #scenario: Scenario;
  readonly #timeline = new VirtualTime();
  readonly #state: State;
  readonly #schedules: Schedules;
  readonly #scheduler: ActorRef<SchedulerMessage<NodeGone>, CompleteAnswer>;
  readonly #findings: Findings;
  #isFlushing = false;
  #calls = 0;

  constructor(scenario: Scenario) {
    this.#scenario = scenario;
    const line = this.#timeline;
    const clock: Clock = {
      now: () => scenario.fromMs + line.nowMs,
      monotonic: () => line.nowMs,
      after: (delayMs, run) => line.add(delayMs, run),
    };
    this.#state = new State(new VolatileStorage((run) => void line.add(0, run)));
    this.#schedules = new Schedules(scenario.zones, this.#state);
    const surroundings = { clock, log: silentLog, metrics: noMetrics };
    const system = new ActorSystem({
      ...surroundings,
      thread: 'rehearsal',
      random: seededRandom(1),
      turns: { schedule: (run) => void line.add(0, run) },
      onStopProcess: (error) => {
        throw error;
      },
    });
    this.#scheduler = system.spawn({
      name: 'scheduler',
      ...LARGE_MAILBOX,
      create: createSchedulerActor<NodeGone>({
        state: this.#state,
        schedules: this.#schedules,
        raft: system.spawn<RaftRequest, RaftAnswer>({ name: 'raft', ...LARGE_MAILBOX, create: () => this }),
        time: new ClusterTime({ ...surroundings, node: '', voters: [] }),
        messenger: { address: 'nobody', send() {}, ask() {} },
        downMs: DOWN_MS,
        genesis: { cluster: 'rehearsal', settings: scenario.settings, firstLevel: { level: KNOWN_LEVEL, version: '' } },
        pace: PACE,
        dispatcher: (leader) => {
          const { tookMs } = scenario;
          return new SimulatedNodes({
            state: this.#state,
            leader,
            schedules: this.#schedules,
            tookMs,
            downMs: DOWN_MS,
          });
        },
      }),
    });
    this.#findings = new Findings(this.#state, this.#schedules, () => scenario.nodes);
  }

  run(): Rehearsed {
    const { fromMs, untilMs, nodes, jobs, runsMax } = this.#scenario;
    this.#setUp();
    this.#scheduler.send({ type: 'leading', isLeading: true, term: 1 });
    for (const { node, goneMs } of nodes) {
      if (goneMs !== undefined)
        this.#at(goneMs, () => this.#scheduler.send({ type: 'from-node', message: { type: 'node-gone', node } }));
    }
    for (const { job, paused } of jobs) if (paused !== null) this.#at(paused.sinceMs, () => this.#pause(job, paused));
    for (let next = this.#timeline.peek(); next !== undefined; next = this.#timeline.peek()) {
      if (fromMs + next.dueMs > untilMs || this.#findings.runs > runsMax) break;
      this.#timeline.runNext();
    }
    const endMs = this.#findings.runs > runsMax ? fromMs + this.#timeline.nowMs : untilMs;
    return {
      findings: this.#findings.all(endMs),
      runs: this.#findings.runs,
      jobs: this.#activities(endMs),
      untilMs: endMs,
    };
  }

  #activities(endMs: number): Activities {
    const activities = new Map<string, JobActivity>();
    for (const { job } of this.#scenario.jobs) {
      const row = jobNamed(this.#state, job.name);
      if (row === undefined) continue;
      const isSpent = hasReachedMaxRuns(job, statusRow(this.#state, row.uid));
      const why = whyIdle(job, this.#schedules.sourceOf(row, endMs), activities, isSpent);
      const runs = this.#findings.runsByJob.get(row.uid) ?? 0;
      activities.set(job.name, why === undefined ? { runs } : { runs, whyIdle: why });
    }
    return activities;
  }

  /** Stands in for Raft: commits and applies each proposal immediately. */
  receive(request: RaftRequest, reply: Reply<RaftAnswer>): void {
    if (request.type !== 'propose') return;
    reply({ type: 'accepted', index: this.#state.meta.appliedIndex + 1, term: 1 });
    this.#apply(decodeCommand(request.data));
  }

  #apply(command: Command): void {
    const index = this.#state.meta.appliedIndex + 1;
    const events = apply(this.#state, { index, term: 1 }, command);
    for (const event of events) {
      if (event.type === 'answered' && event.result.type === 'refused')
        throw new CodedError(event.result.code, event.result.message);
      if (event.type === 'apply-failed') throw new Error(event.stack);
    }
    this.#findings.onEvents(events);
    this.#scheduler.send({ type: 'events', events });
    if (this.#isFlushing || this.#state.unflushed < CHANGED_ROWS_MAX) return;
    this.#isFlushing = true;
    this.#state.flush(() => {
      this.#isFlushing = false;
    });
  }

  #setUp(): void {
    const { fromMs: nowMs, settings, nodes, limits, calendars, jobs } = this.#scenario;
    this.#apply({ type: 'raise-level', nowMs, level: KNOWN_LEVEL, version: '' });
    this.#apply({ type: 'genesis', nowMs, cluster: 'rehearsal', settings });
    for (const { node, name, isServer, tags, slots, version, executors, isDrained } of nodes) {
      const self = { node, name, isServer, tags, slots, version, ...(executors === undefined ? {} : { executors }) };
      this.#apply({ type: 'open-session', nowMs, boot: 1, address: '', knownLevel: KNOWN_LEVEL, ...self });
      if (isDrained) this.#call({ type: 'drain-node', nowMs, node, isDrained });
    }
    for (const { name, units, rate } of limits)
      this.#call({ type: 'set-limit', nowMs, name, units, ...(rate === undefined ? {} : { rate }) });
    for (const { name, closed } of calendars)
      this.#call({ type: 'set-record', nowMs, kind: 'calendar', name, value: { closed } });
    // Keep only one finished run per job; nothing reads them.
    for (const { job, createdMs } of jobs) {
      const anchorMs = this.#anchorOf(job, Math.floor(createdMs / 1_000) * 1_000);
      const opening = openChain(this.#schedules, job, { nowMs, anchorMs, defaultZone: settings.defaultZone });
      // A stored job whose limit has been deleted runs without it, but could not be saved again.
      const units = Object.entries(job.limits ?? {}).filter(([name]) => limits.some((limit) => limit.name === name));
      this.#call({
        type: 'put-job',
        nowMs,
        job: shortJob({ ...job, limits: units.length === 0 ? null : Object.fromEntries(units), keepRuns: 1 }),
        closing: null,
        opening,
        firstRun: null,
      });
    }
  }

  /** Returns the time from which `@every` counts. For a job created later, goes back by whole intervals. */
  #anchorOf(job: Job, putMs: number): number {
    const schedule = this.#schedules.of(job);
    const tooLateMs = putMs - this.#scenario.fromMs;
    if (schedule.type !== 'every' || tooLateMs <= 0) return putMs;
    return putMs - Math.ceil(tooLateMs / schedule.intervalMs) * schedule.intervalMs;
  }

  #pause({ name }: Job, { untilMs, reason }: Pause): void {
    const nowMs = this.#scenario.fromMs + this.#timeline.nowMs;
    this.#call({ type: 'set-pause', nowMs, of: { type: 'job', name }, pause: { untilMs, reason } });
  }

  #call(command: WithoutRequest<ClientCommand>): void {
    this.#calls += 1;
    const id = String(this.#calls);
    this.#apply({ ...command, request: { scope: id, bodyHash: id, callId: id } } as Command);
  }

  #at(atMs: number, run: () => void): void {
    this.#timeline.add(atMs - this.#scenario.fromMs - this.#timeline.nowMs, run);
  }
}

type WithoutRequest<Wanted> = Wanted extends unknown ? Omit<Wanted, 'request'> : never;
