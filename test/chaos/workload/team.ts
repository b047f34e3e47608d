/** A tenant with its own jobs, scoped tokens and application. It takes one step at a time, and makes an operator's slips. */
import { randomUUID } from 'node:crypto';
import type { NatsConnection } from 'nats';
import type { Random } from '../../../src/base/random.ts';
import { chance, pick } from '../../sim/draw.ts';
import type { Application, Language } from '../applications/application.ts';
import type { Item, Ledger, Rule, Target } from '../checks/ledger.ts';
import { type CliResult, runCli } from '../cluster/build.ts';
import { type Api, type Response, untilAccepted } from './api.ts';
import type { Coverage } from './coverage.ts';
import { type JobFields, type JobRole, QUEUES } from './jobs.ts';
import { changesBetween, readSnapshot, type Snapshot } from './resources.ts';
import type { Witness } from './witness.ts';

/** What all teams share. */
export interface World {
  readonly build: string;
  readonly directory: string;
  readonly admin: Api;
  /** A viewer, and an operator of other jobs. */
  readonly outsiders: readonly Api[];
  readonly jetStream: NatsConnection;
  readonly witness: Witness;
  readonly ledger: Ledger;
  readonly coverage: Coverage;
  /** Requests with a long delay, to be repeated after a restore. */
  readonly submissions: Submission[];
  /** True until the rolling upgrade is complete, and again from the start of a rollback. */
  hasOldNodes: boolean;
  /** The release at whose feature level the cluster is held, and which restores the backups. */
  readonly rollbackBuild: string | null;
  /** The highest feature level that the cluster reaches. */
  readonly level: number;
}

export interface Submission {
  readonly token: string;
  readonly route: string;
  readonly body: unknown;
  readonly requestId: string;
  readonly items: readonly Item[];
}

export interface TeamOptions {
  readonly name: Language;
  readonly jobs: Readonly<Record<JobRole, JobFields>>;
  readonly operator: Api;
  readonly runner: Api;
  readonly application: Application;
}

/** The query fields and flags that select what a write applies to. */
const QUERY_SELECTOR = /(?<=[?&](?:job|key|run|only|date|step|metadata\[team\])=)[^&]+/;
const FLAG_SELECTOR = /^--(job|key|run)$/;
/** A response that leaves work to a later request. */
const INCOMPLETE = /"next":"|"problem":\{|"skipped_because":"/;

export class Team {
  readonly world: World;
  readonly options: TeamOptions;
  /** Replaced for each step, so that the timing of one step does not shift the draws of the next. */
  random: Random;
  /** JetStream messages by sequence number. */
  readonly published = new Map<number, Item>();
  /** The sequence numbers that the cluster has acknowledged or terminated. */
  readonly acknowledged = new Set<number>();
  #snapshot: Snapshot | undefined;
  #serial = 0;

  constructor(world: World, options: TeamOptions, random: Random) {
    this.world = world;
    this.options = options;
    this.random = random;
  }

  job(role: string): string {
    return `${this.options.name}-${role}`;
  }

  nextSerial(): number {
    this.#serial += 1;
    return this.#serial;
  }

  /** Records what has changed since the last call. */
  async observe(): Promise<void> {
    const snapshot = await readSnapshot(
      this.options.operator,
      QUEUES.map((role) => this.job(role)),
    );
    if (this.#snapshot !== undefined) this.world.ledger.changes.push(...changesBetween(this.#snapshot, snapshot));
    this.world.coverage.add('checked', 'resources', snapshot.resources.size);
    this.#snapshot = snapshot;
    const { sightings } = this.world.ledger;
    for (const [name, resource] of snapshot.resources)
      if (resource.run !== undefined)
        sightings[name] = {
          resource,
          firstMs: sightings[name]?.firstMs ?? performance.now(),
          lastMs: snapshot.startMs,
        };
  }

  compare(rule: Rule, subject: string, actual: unknown, expected: unknown): void {
    this.world.ledger.comparisons.push({ rule, subject, actual, expected });
  }

  /** An operator's request, which may follow a slip, lose its response, or be given twice. */
  async write<Body>(route: string, targets: readonly Target[], body?: unknown): Promise<Response<Body>> {
    const { operator, name } = this.options;
    const emptied = route.replace(QUERY_SELECTOR, '');
    // A PUT to a mistyped name would create a job.
    const mistyped = route.startsWith('PUT') ? route : route.replace(`${name}-`, `${name}_`);
    const outsider = pick(this.random, this.world.outsiders);
    const slip = pick(this.random, ['typo', 'wrong-token', 'twice', 'idempotent-retry', 'none', 'none']);
    if (emptied !== route) await this.#slip('empty', () => this.send(operator, emptied, [], body));
    if (slip === 'typo' && mistyped !== route) await this.#slip(slip, () => this.send(operator, mistyped, [], body));
    if (slip === 'wrong-token') await this.#slip(slip, () => this.send(outsider, route, [], body));
    const requestId = randomUUID();
    const response = await this.send<Body>(operator, route, targets, body, requestId);
    if (slip === 'idempotent-retry' && response.outcome === 'accepted') {
      this.world.coverage.add('slips', slip);
      const { status } = await this.send(operator, route, targets, body, requestId);
      if (![429, 507].includes(status))
        this.compare('idempotency', `the repeated ${route}`, status < 300 ? 'accepted' : status, 'accepted');
    }
    if (response.outcome === 'refused') await this.observe();
    if (slip === 'twice') {
      this.world.coverage.add('slips', slip);
      await this.send(operator, route, targets, body);
    }
    return response;
  }

  /** Like `write`, for a request that must succeed, such as the correction of a typo. */
  async require(route: string, targets: readonly Target[], body?: unknown): Promise<void> {
    await untilAccepted(route, () => this.write(route, targets, body));
  }

  /** Sends and records a request without slips. */
  async send<Body>(
    api: Api,
    route: string,
    targets: readonly Target[],
    body?: unknown,
    requestId?: string,
  ): Promise<Response<Body>> {
    const sentMs = performance.now();
    const response = await api.send<Body>(route, body, requestId);
    this.record(route, targets, sentMs, response);
    return response;
  }

  record(request: string, targets: readonly Target[], sentMs: number, response: Omit<Response, 'body'>): void {
    const { status, text, outcome, isCertain } = response;
    const settledMs = isCertain ? performance.now() : Number.POSITIVE_INFINITY;
    this.world.ledger.writes.push({
      request,
      response: `${status} ${text.slice(0, 300)}`,
      outcome,
      targets,
      sentMs,
      settledMs,
      ...(outcome === 'accepted' && !INCOMPLETE.test(text) && { completedMs: performance.now() }),
    });
  }

  /** An operator's command. If it has a selector, it is first given with an unset shell variable in that place. */
  async command(args: readonly string[], targets: readonly Target[]): Promise<CliResult> {
    const flag = args.findIndex((arg) => FLAG_SELECTOR.test(arg));
    if (flag >= 0) await this.#slip('empty', () => this.#runCli(args.with(flag + 1, ''), []));
    if (chance(this.random, 0.15)) await this.#runCli(args, targets);
    return this.#runCli(args, targets);
  }

  async #runCli(args: readonly string[], targets: readonly Target[]): Promise<CliResult> {
    const { servers, token } = this.options.operator.options;
    const sentMs = performance.now();
    const result = await runCli(this.world.build, servers.map(({ spec }) => spec.url).join(','), token, args);
    const { code, out, error } = result;
    const request = `carillon ${args.map((arg) => arg || '""').join(' ')}`;
    const outcome = code === 0 ? 'accepted' : 'unknown';
    // The CLI notes its retries on standard error.
    this.record(request, targets, sentMs, {
      status: code ?? -1,
      text: out + error,
      outcome,
      isCertain: code === 0 && error === '',
    });
    if (code === 0) this.world.coverage.add('commands', args.slice(0, 2).join('-'));
    return result;
  }

  /** A slip refers to nothing, so any change during it is a violation. */
  async #slip(kind: string, send: () => Promise<unknown>): Promise<void> {
    await this.observe();
    await send();
    await this.observe();
    this.world.coverage.add('slips', kind);
  }
}
