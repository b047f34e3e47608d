/**
 * Simulated clients, which send random requests (`intent-draws.ts`) to any server, repeat some, and record the
 * responses. An acknowledged request must be in the committed log when its response arrives.
 */

import { sha256Hex } from '../../../src/base/hash.ts';
import { randomInteger } from '../../../src/base/random.ts';
import type { SubmitAnswer } from '../../../src/calls/calls-message.ts';
import { readSequencedKey, writeSequencedKey } from '../../../src/jobs/runs/sequenced-key.ts';
import { jobRow } from '../../../src/scheduler/state/core/apply-context.ts';
import { scopeOf } from '../../../src/scheduler/state/core/idempotency.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { ClientResult, Intent, JobResult, Submission } from '../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { Effect } from '../checks/invariants.ts';
import { withPayloads } from '../checks/payload-checks.ts';
import { check } from '../checks/violation.ts';
import { between, chance, pick, STREAMS } from '../draw.ts';
import { readableState } from '../runtime/node-status.ts';
import { Participant } from '../runtime/participant.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';
import { drawAgentIntent, drawIntent } from './intent-draws.ts';

/** Longer than a submission may take. */
const REQUEST_TIMEOUT_MS = 15_000;
/** Responses are retained for ten minutes of logged time; after that, a repeat is a new request. */
const REPEATABLE_MS = 500_000;
const REPEATABLE_MAX = 20;
/** Spreads a burst enough for its requests to get separate entries. */
const BURST_MS = 1_000;

interface RecentRequest {
  readonly submission: Submission;
  readonly atMs: number;
  /** The run that the request created, if the client knows it. */
  run?: string;
}

export interface WorkloadCounts {
  asked: number;
  acknowledged: number;
  refused: number;
  failed: number;
  repeated: number;
}

export class Workload extends Participant {
  readonly counts: WorkloadCounts = { asked: 0, acknowledged: 0, refused: 0, failed: 0, repeated: 0 };
  /** The intent types that have succeeded at least once. */
  readonly done = new Set<Intent['type']>();
  /** The first response by scope and entry, for comparison with repeats. */
  readonly #firstResponses = new Map<string, ClientResult>();
  /** The number of submissions by scope. */
  readonly #submissionCounts = new Map<string, number>();
  #recent: RecentRequest[] = [];
  #requests = 0;
  /** By job: the sequenced key of its last acknowledged `enqueue`. */
  readonly #acknowledgedKeys = new Map<string, string>();
  /** Sequenced keys whose successor was sent, so that a repeat may be refused. */
  readonly #superseded = new Set<string>();
  /** The request ID prefix, which must be unique among a cluster's workloads. */
  readonly #prefix: string;

  constructor(world: World, prefix = 'r') {
    super(world, STREAMS.workload);
    this.#prefix = prefix;
  }

  start(): void {
    const { plan } = this.world;
    this.repeat(plan.operateEveryMs / 2, () => this.#operate());
    this.repeat(plan.burstEveryMs, () => this.#sendBurst(this.#drawBurstTarget()));
    // Clients keep retrying, so a partitioned leader accumulates a long uncommitted log.
    this.world.onLeaderIsolated = (leader) => {
      if (plan.burstEveryMs > 0) this.#sendBurst(leader);
    };
  }

  /** Also changes join tokens and agent identities, which `start` does not. */
  changeAgents(everyMs: number): void {
    this.repeat(everyMs, () => this.#operate(drawAgentIntent));
  }

  /** Submits a request. `done` receives the response, unless the server dies first. */
  submit(server: SimNode, submission: Submission, done: (answer: SubmitAnswer | null) => void = () => {}): void {
    const consensus = server.running?.consensus;
    if (consensus == null) return;
    const { intent, requestId } = submission;
    this.counts.asked += 1;
    this.#countSubmission(scopeOf(submission));
    this.world.trace.add(
      server.name,
      `receives ${requestId}: ${intent.type} ${'name' in intent ? intent.name : 'job' in intent ? intent.job.name : ''}`,
    );
    consensus.calls.ask({ type: 'submit', submission }, REQUEST_TIMEOUT_MS, (outcome) => {
      const answer = outcome.type === 'answer' ? (outcome.answer as SubmitAnswer) : null;
      this.world.guard(() => this.#checkResponse(server, submission, answer));
      done(answer);
    });
  }

  make(intent: Intent): Submission {
    this.#requests += 1;
    const by = { door: 'http', name: 'sim' } as const;
    const requestId = this.#requestIdOf(intent);
    const hasKey = ['run-job', 'run-jobs', 'start-backfill'].includes(intent.type) && this.#requests % 3 !== 0;
    return {
      requestId,
      bodyHash: sha256Hex(JSON.stringify(intent)),
      intent,
      by,
      ...(hasKey && { callerKey: requestId }),
    };
  }

  /** Each run that the request enqueues gets a unique payload. */
  makeWithPayloads(intent: Intent, state: State): Submission {
    const executorOf = (name: string): string => {
      const uid = state.get(keys.name(name))?.uid;
      return (uid === undefined ? undefined : jobRow(state, uid)?.job.executor) ?? 'shell';
    };
    return this.make(withPayloads(intent, `${this.#prefix}${this.#requests + 1}`, executorOf));
  }

  /** Most `enqueue` requests continue a producer's sequence, as those of the libraries do. */
  #requestIdOf(intent: Intent): string {
    const plainId = `${this.#prefix}${this.#requests}`;
    if (intent.type !== 'run-jobs' || intent.isUnbatched !== true || this.#requests % 4 === 0) return plainId;
    const last = this.#acknowledgedKeys.get(intent.name) ?? '';
    const { producer = sha256Hex(plainId).slice(0, 36), sequence = 0 } = readSequencedKey(last) ?? {};
    this.#acknowledgedKeys.delete(intent.name);
    this.#superseded.add(last);
    return writeSequencedKey({ producer, sequence: sequence + 1 });
  }

  #operate(draw = drawIntent): void {
    const servers = this.world.servers.filter((node) => node.running !== undefined);
    if (servers.length === 0) return;
    const server = pick(this.random, servers);
    const nowMs = this.world.clock.monotonic();
    this.#recent = this.#recent.filter(({ atMs }) => nowMs - atMs < REPEATABLE_MS).slice(-REPEATABLE_MAX);
    if (this.#recent.length > 0 && chance(this.random, 0.2))
      return this.#repeat(servers, pick(this.random, this.#recent));
    const submission = this.#draw(server, draw);
    if (submission === undefined) return;
    const recent: RecentRequest = { submission, atMs: nowMs };
    this.#recent.push(recent);
    this.#submitWithDuplicates(servers, submission, recent);
  }

  /** Repeats a request, as after a timeout or to retry a failed run. */
  #repeat(servers: readonly SimNode[], recent: RecentRequest): void {
    this.counts.repeated += 1;
    const { submission, run } = recent;
    const isRerun = run !== undefined && chance(this.random, 0.5);
    this.#submitWithDuplicates(servers, isRerun ? { ...submission, again: run } : submission, recent);
  }

  /** An impatient client, or a proxy: the same call reaches another server at the same time. */
  #submitWithDuplicates(servers: readonly SimNode[], submission: Submission, recent: RecentRequest): void {
    const done = (answer: SubmitAnswer | null): void => {
      if (answer?.type === 'done' && answer.result.type === 'run') recent.run = answer.result.run.id;
    };
    this.submit(pick(this.random, servers), submission, done);
    if (chance(this.random, 0.1)) this.submit(pick(this.random, servers), submission, done);
  }

  /** Generates a request that the cluster supports, according to this server's state. */
  #draw(server: SimNode, draw = drawIntent): Submission | undefined {
    const state = readableState(server);
    if (state === null) return undefined;
    const { clock, nodes, plan } = this.world;
    const { hasAllFields, hasMigration } = plan;
    const names = nodes.map(({ name }) => name);
    const intent = draw({ random: this.random, nowMs: clock.now(), state, nodes: names, hasAllFields, hasMigration });
    if (intent === undefined) return undefined;
    return hasAllFields ? this.makeWithPayloads(intent, state) : this.make(intent);
  }

  /** Picks the target of a burst, usually the leader. */
  #drawBurstTarget(): SimNode | undefined {
    const { leader, servers } = this.world;
    if (leader !== undefined && chance(this.random, 0.7)) return leader;
    const running = servers.filter((node) => node.running !== undefined);
    return running.length === 0 ? undefined : pick(this.random, running);
  }

  /** Sends a burst of requests without waiting for responses. */
  #sendBurst(server: SimNode | undefined): void {
    if (server === undefined) return;
    const { clock, plan } = this.world;
    for (let remaining = randomInteger(this.random, 1, plan.burstMax); remaining > 0; remaining -= 1) {
      clock.after(between(this.random, 0, BURST_MS), () => {
        const submission = this.isStopped ? undefined : this.#draw(server);
        if (submission !== undefined) this.submit(server, submission);
      });
    }
  }

  #countSubmission(scope: string): void {
    this.#submissionCounts.set(scope, (this.#submissionCounts.get(scope) ?? 0) + 1);
    this.world.invariants.reportedFailed.delete(scope);
  }

  /** A request that was reported as failed must never take effect, unless it is repeated. */
  #recordFailure(server: SimNode, scope: string, answer: SubmitAnswer): void {
    if (this.#submissionCounts.get(scope) !== 1 || !isDefiniteFailure(answer)) return;
    const { effects, reportedFailed } = this.world.invariants;
    const effect = effects.get(scope);
    check(
      effect === undefined || effect.count === 0,
      () => `${server.name} reported a request as failed, but entry ${effect?.index} applied it`,
    );
    reportedFailed.add(scope);
  }

  #checkResponse(server: SimNode, submission: Submission, answer: SubmitAnswer | null): void {
    const { requestId, intent } = submission;
    const summary =
      answer === null
        ? 'nothing'
        : answer.type === 'done'
          ? resultText(answer.result)
          : answer.type === 'failed'
            ? answer.code
            : '';
    this.world.trace.add(server.name, `answers ${requestId}: ${summary}`);
    if (answer !== null) this.#recordFailure(server, scopeOf(submission), answer);
    if (answer === null || answer.type !== 'done') {
      this.counts.failed += 1;
      return;
    }
    const { result, index } = answer;
    if (result.type === 'refused') {
      this.counts.refused += 1;
      check(
        result.code !== 'request-id-reused' || this.#superseded.has(requestId),
        () => `${requestId}: the retry was treated as a different request`,
      );
      return;
    }
    this.counts.acknowledged += 1;
    this.done.add(intent.type);
    if (intent.type === 'run-jobs' && readSequencedKey(requestId) && !this.#superseded.has(requestId))
      this.#acknowledgedKeys.set(intent.name, requestId);
    const scope = scopeOf(submission);
    const { invariants } = this.world;
    const effect = effectOf(invariants.effects.get(scope), { result, index });
    check(
      effect !== undefined,
      () => `${server.name} acknowledged ${requestId} (${intent.type}), which is in no committed entry`,
    );
    check(
      index <= invariants.lastIndex && effect.index <= index,
      () => `${server.name} acknowledged ${requestId} at index ${index}, but it is in entry ${effect.index}`,
    );
    check(
      isSame(effect.result, result),
      () => `${requestId}: the response was ${resultText(result)}, but the log has ${resultText(effect.result)}`,
    );
    invariants.payloads.acknowledged(intent, result);
    const responseKey = `${scope}/${effect.index}`;
    const first = this.#firstResponses.get(responseKey);
    check(
      first === undefined || isSame(first, result),
      () => `${requestId}: answered ${resultText(first as ClientResult)}, then ${resultText(result)}`,
    );
    if (first === undefined) this.#firstResponses.set(responseKey, result);
  }
}

/** Finds the effect that matches a response, which may predate a later execution of the same request. */
function effectOf(
  newest: Effect | undefined,
  { result, index }: { readonly result: ClientResult; readonly index: number },
): Effect | undefined {
  for (let effect = newest; effect !== undefined; effect = effect.earlier)
    if (effect.index <= index && isSame(effect.result, result)) return effect;
  return newest;
}

function isDefiniteFailure(answer: SubmitAnswer): boolean {
  if (answer.type === 'failed') return answer.code !== 'outcome-unknown';
  // These rejections mean that the request succeeded, but its result has since been deleted.
  const accepted = /^done,|^run .* was made|^the request was accepted earlier/;
  return answer.result.type === 'refused' && !accepted.test(answer.result.message);
}

/** For a list of jobs, failed items may since have succeeded, and saved ones may have been deleted. */
function isSame(first: ClientResult, later: ClientResult): boolean {
  if (first.type !== 'jobs' || later.type !== 'jobs') return resultText(first) === resultText(later);
  return first.jobs.every((job, position) => {
    const other = later.jobs[position];
    return job.type !== 'job' || other?.type !== 'job' || jobText(job) === jobText(other);
  });
}

function jobText({ job, change }: Extract<JobResult, { readonly type: 'job' }>): string {
  return `${job.uid} ${change}`;
}

/** The part of a result that must be equal across repeats: the resource's identity, not its current state. */
function resultText(result: ClientResult): string {
  switch (result.type) {
    case 'job':
      return `job ${result.job.uid} ${result.isNew}`;
    case 'jobs':
      return `jobs ${result.jobs.map((job) => (job.type === 'job' ? jobText(job) : job.type)).join(', ')}`;
    case 'run':
      return `run ${result.run.id}`;
    case 'runs':
      return `runs ${result.batch}`;
    case 'settings':
    case 'pauses':
    case 'limits':
    case 'record':
    case 'noted':
    case 'workflow':
    case 'settled':
    case 'promoted':
    case 'acted':
    case 'restore':
      return result.type;
    case 'schedules':
      return `schedules ${result.outcomes}`;
    case 'backfill':
      return `backfill ${result.backfill}`;
    case 'node':
      return `node ${result.node}`;
    case 'refused':
      return `refused ${result.code}`;
  }
}
