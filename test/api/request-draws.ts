/** Random API requests whose names, ids and keys come from small pools, so that they repeat and are derived from one another. */

import { sha256Hex } from '../../src/base/hash.ts';
import { type Random, randomInteger } from '../../src/base/random.ts';
import { hashKey, partsOfRun } from '../../src/jobs/ids.ts';
import { STEP_MARKS } from '../../src/jobs/workflows/workflow.ts';
import { pick } from '../helpers/seed.ts';
import { chance } from '../sim/draw.ts';
import { type FieldGenerators, jobFields, MINUTE_MS, NODES, type Pools, runOptions } from './field-draws.ts';
import { drawGuardedRequest } from './guarded-draws.ts';
import { at } from './http-transport.ts';
import { drawScheduleRequest } from './schedule-draws.ts';
import { AGENT_ID, type ApiRequest, type VirtualCluster } from './virtual-cluster.ts';
import { WORKER_ID, WorkerDraws } from './worker-draws.ts';

type WeightedGenerator = readonly [weight: number, draw: () => ApiRequest];

const NAMES = ['x', 'x-0', '__proto__', 'constructor', '_exec', '0-5', 'valueof'];
const DURATIONS = ['1s', '2s', '30s', '11m', '2h'];
/** At or beyond the bounds of some fields. */
const EXTREME_DURATIONS = ['0s', '1ms', '24h', '3650d', '2500000h', '2500000000h'];
const EXTREME_TIMES = ['1969-12-31T23:59:59Z', '1970-01-01T00:00:00Z', '9999-12-31T23:59:59Z'];
const SCHEDULES = [
  '@manually',
  '@manually',
  '@every 2s',
  '@every 1m',
  '*/10 * * * * *',
  '0 0 * * * *',
  '0 6 12 * * *',
  '@reboot',
];
const CLOSED_PERIODS = [
  ['sat-sun'],
  ['mon-fri'],
  ['mon-sun 12:00-12:10'],
  ['mon-sun 12:05-14:00'],
  ['01-02'],
  ['mon-sun'],
  [],
];
const SECRET = 'webhook-secret';

export class RequestDraws {
  /** Shared by jobs, limits and calendars. */
  readonly names: readonly string[];
  readonly #random: Random;
  readonly #cluster: VirtualCluster;
  readonly #batches = ['m1'];
  readonly #backfills = ['0-1-f'];
  readonly #joinTokens: string[] = [];
  readonly #worker = new WorkerDraws();
  readonly #tokens: string[] = [];
  readonly #sent: ApiRequest[] = [];
  /** Each sequence uses a subset of the features, so that they interact often. */
  readonly #jobFields: FieldGenerators;
  readonly #runOptions: FieldGenerators;
  readonly #draws: readonly (() => ApiRequest)[];

  constructor(random: Random, cluster: VirtualCluster) {
    this.#random = random;
    this.#cluster = cluster;
    const first = randomInteger(random, 0, NAMES.length - 1);
    this.names = [...NAMES, ...NAMES].slice(first, first + randomInteger(random, 1, 3));
    const subset = (choices: FieldGenerators, probability: number) =>
      Object.fromEntries(Object.entries(choices).filter(() => chance(random, probability)));
    this.#jobFields = {
      ...subset(jobFields(this.#pools()), this.#one(0.1, 0.25, 0.4)),
      ...subset(this.#parentFields(), 0.45),
    };
    this.#runOptions = subset(runOptions(this.#pools()), 0.6);
    const draws = [...this.#commonDraws(), ...this.#rareDraws().filter(() => chance(random, 0.6))];
    this.#draws = draws.flatMap(([weight, draw]) => Array.from({ length: weight }, () => draw));
  }

  /** Creates the limits, calendars and jobs that later requests refer to. */
  opening(): ApiRequest[] {
    return [
      ...this.names.flatMap((name) => [this.#limit(name), this.#calendar(name), putPlainJob(name)]),
      ...this.names.map((name) => this.#put(name)),
      // The positions in a large batch are numbers that log indexes reach later.
      ...(chance(this.#random, 0.5) ? [withId(this.#runMany(this.#name(), 150), 'x')] : []),
    ];
  }

  next(): ApiRequest {
    if (this.#sent.length > 0 && chance(this.#random, 0.08)) return pick(this.#random, this.#sent);
    const request = pick(this.#random, this.#draws)();
    const requestWithId = chance(this.#random, 0.6) ? withId(request, this.#id()) : request;
    const requestWithToken =
      this.#tokens.length > 0 && chance(this.#random, 0.4) ? this.#withToken(requestWithId) : requestWithId;
    this.#sent.push(requestWithToken);
    return requestWithToken;
  }

  /** Uses the most common request id again, for when the server has forgotten it. */
  reusedIds(): ApiRequest[] {
    return this.names.map((name) => withId(post(`/v1/jobs/${name}/run?wait=false`), 'x'));
  }

  /** A write with a parameter that no operation has. A webhook ignores unrelated parameters. */
  withUnknownParameter(): ApiRequest {
    for (;;) {
      const request = pick(this.#random, this.#draws)();
      const { method, url } = request;
      if (method === 'GET' || url.startsWith('/v1/hooks/') || url.endsWith('/check')) continue;
      return { ...request, url: `${url}${url.includes('?') ? '&' : '?'}${this.#one('dryrun=true', 'dealy=1h')}` };
    }
  }

  /** Remembers the ids in a response for later requests. */
  learn(response: unknown): void {
    const [batch, place, start, token] = ['batch', 'place', 'start', 'token'].map((field) => at(response, field));
    if (typeof token === 'string') this.#tokens.push(token);
    if (typeof batch === 'string') this.#batches.push(batch);
    if (at(response, 'wait_workflow') !== undefined) this.#backfills.push(String(at(response, 'id')));
    if (at(response, 'max_uses') !== undefined) this.#joinTokens.push(String(at(response, 'id')));
    if (Array.isArray(start)) this.#worker.learn(place, start);
  }

  #commonDraws(): WeightedGenerator[] {
    return [
      [8, () => this.#put(this.#name())],
      [14, () => post(`${this.#jobUrl()}/run?${this.#waitParameter()}`, this.#runBody())],
      [5, () => this.#runMany(this.#name(), this.#one(1, 2, 5, 5, 40))],
      [2, () => this.#read()],
      ['executor' in this.#jobFields ? 12 : 0, () => this.#workerCall()],
      ['executor' in this.#jobFields ? 1 : 0, () => this.#worker.heartbeat(this.#random, this.#name())],
      ['executor' in this.#jobFields ? 4 : 0, () => this.#worker.checkpoint(this.#random, this.#runId())],
    ];
  }

  #rareDraws(): WeightedGenerator[] {
    const jobs = () => this.#many(this.#one(2, 4), () => this.#document(this.#name()));
    const scope = () => this.#one(`${this.#jobUrl()}/%?`, '/v1/%?all=true&', `/v1/%?metadata[team]=${this.#name()}&`);
    return [
      [2, () => ({ method: 'PUT', url: `/v1/jobs${this.#one('', '?runoncreate')}`, body: jobs() })],
      [1, () => ({ method: 'DELETE', url: this.#jobUrl() })],
      [2, () => ({ method: 'DELETE', url: `${this.#jobUrl()}/executions` })],
      [3, () => post(`${this.#jobUrl()}/${this.#one('enable', 'enable', 'disable', 'toggle')}`)],
      [
        2,
        () =>
          post(
            `${scope().replace('%', 'pause')}${this.#one('', `until=${this.#duration()}`, `until=${this.#time(MINUTE_MS)}`, 'until=30s&replace=true', 'hold=true', 'hold=false')}`,
          ),
      ],
      [3, () => post(scope().replace('%', 'resume'))],
      [1, () => post(`${this.#jobUrl()}/unquarantine`)],
      [
        1,
        () =>
          post(`${this.#jobUrl()}/ranges/${this.#one('run', 'dismiss')}?range=${this.#one('all', '0', '2-9', '9-2')}`),
      ],
      [
        2,
        () =>
          post(`/v1/queues/${this.#name()}/purge${this.#one('', '?only=waiting', '?only=delayed', '?only=retrying')}`),
      ],
      [3, () => ({ method: 'PUT', url: `/v1/queues/${this.#name()}`, body: this.#someFields(this.#jobFields) })],
      [
        9,
        () =>
          drawScheduleRequest(this.#random, this.#name(), {
            ...jobFields(this.#pools()),
            ...runOptions(this.#pools()),
          }),
      ],
      [1, () => post(`${this.#jobUrl()}/take?${this.#one('release', 'maintenance')}=${this.#one(true, false)}`)],
      [1, () => post(`${this.#jobUrl()}/versions/${this.#index(-20)}/restore`)],
      [6, () => post(`/v1/runs/${this.#runId()}/stop?${this.#waitParameter()}`)],
      [3, () => post(`/v1/runs/again?state=${this.#one('failed,missed', 'succeeded,cancelled')}&limit=5`)],
      [3, () => post(`/v1/runs/${this.#runId()}/now`)],
      [
        3,
        () =>
          post(
            `/v1/queues/${this.#name()}/run-now?${this.#one('all=true', 'only=delayed', 'only=retrying', 'key=x', 'group=x')}`,
          ),
      ],
      [
        4,
        () =>
          post(
            `/v1/runs/${this.#one('cancel', 'retry', 'now', 'discard')}?${this.#one('all=true', `job=${this.#name()}`, 'key=x', 'type=x', 'phase=waiting,cancelled', 'all=true&preview=true', 'due_until=1h', 'due_since=1s', 'phase=owed', 'phase=failed,cancelled&as_scheduled=true')}`,
          ),
      ],
      [
        4,
        () =>
          post(
            `/v1/runs/${this.#runId()}/retry${this.#one('', '?as_scheduled=true')}`,
            this.#one(undefined, { payload: 'c' }, { inputs: {} }),
          ),
      ],
      [2, () => ({ method: 'GET', url: `${this.#failuresUrl('')}${this.#one('', '&check_retry=true')}` })],
      [
        1,
        () => ({
          method: 'GET',
          url: this.#failuresUrl('').replace('/failures?', '/retrying?').replace('all=', 'sample='),
        }),
      ],
      [2, () => ({ method: 'GET', url: `/v1/attention?${this.#one('', 'limit=1', `job=${this.#name()}`)}` })],
      [4, () => post(this.#failuresUrl(this.#one('/retry', '/discard')))],
      [2, () => post(`${this.#jobUrl()}/run?wait=false&again=${this.#runId()}`)],
      [2, () => post(`/v1/workflows/${this.#runId()}/cancel`)],
      [
        4,
        () =>
          post(
            `/v1/workflows/${this.#runId()}/retry${this.#one('', `?${this.#one('from', 'only')}=${this.#name()}`, '?as_scheduled=true')}`,
          ),
      ],
      [4, () => post(`/v1/workflows/${this.#runId()}/mark?step=${this.#name()}&as=${pick(this.#random, STEP_MARKS)}`)],
      [1, () => post(`${this.#jobUrl()}/workflows/retry?date=${this.#one('2020-1-1..', '2020-01-01', '')}`)],
      [8, () => this.#backfill(this.#name())],
      [6, () => post(`/v1/hooks/${this.#name()}?key=${SECRET}`, this.#one(undefined, 'a', { b: 1 }))],
      [1, () => post(`/v1/exec?${this.#waitParameter()}`, { command: 'true' })],
      [4, () => this.#bulkBackfill()],
      [1, () => post(`/v1/backfills/${this.#one(...this.#backfills)}/resume`)],
      [1, () => ({ ...this.#bulkBackfill(), url: `${this.#jobUrl()}/backfills/check` })],
      [1, () => post(`/v1/backfills/${this.#one(...this.#backfills)}/cancel`)],
      [
        1,
        () => ({ method: 'GET', url: `/v1/backfills/${this.#one(...this.#backfills)}?skip=${this.#one(0, 1, 500)}` }),
      ],
      [
        1,
        () => ({ method: 'GET', url: `/v1/backfills?${this.#one('active=true', 'limit=1', `job=${this.#name()}`)}` }),
      ],
      [2, () => this.#limit(this.#name())],
      [4, () => this.#token()],
      [2, () => this.#calendar(this.#name())],
      [8, () => drawGuardedRequest(this.#pools())],
      [1, () => ({ method: 'DELETE', url: `/v1/${this.#one('limits', 'calendars', 'receivers')}/${this.#name()}` })],
      [
        1,
        () => ({
          ...post(`/v1/receivers/${this.#name()}`, {
            type: this.#one('slack', 'webhook', 'email'),
            url: 'http://127.0.0.1/',
            on: this.#one('none', 'faild', 'incident'),
            heartbeat: this.#one('false', 'false', 'true'),
          }),
          method: 'PUT',
        }),
      ],
      [1, () => post('/v1/messages/dismiss')],
      [2, () => post(`/v1/nodes/${this.#one(...NODES)}/${this.#one('drain', 'undrain', 'undrain')}`)],
      [1, () => post(`/v1/nodes/${this.#one(...NODES, AGENT_ID)}/revoke`)],
      [1, () => post('/v1/join-tokens', { tags: { [this.#name()]: 'a' }, expires: this.#duration(), uses: 2 })],
      [1, () => post('/v1/join-tokens', { ephemeral: true, max_offline: this.#duration() })],
      [1, () => ({ method: 'DELETE', url: `/v1/join-tokens/${this.#one(this.#name(), ...this.#joinTokens)}` })],
      [1, () => post('/v1/results', [{ name: this.#name(), success_count: 3, status: 'failed' }])],
      [
        1,
        () => ({
          method: 'PATCH',
          url: `/v1/settings?${this.#one('default_targets=1', 'defaults=2027', 'keep_fires=1h', 'keep_audit=1h', 'default_zone=Asia/Tokyo')}`,
        }),
      ],
    ];
  }

  #bulkBackfill(): ApiRequest {
    const times = this.#many(this.#one(1, 3), () => this.#time(-MINUTE_MS));
    const options = this.#someFields({
      parallel: () => this.#one(1, 2, 100),
      wait_workflow: () => this.#one(true, false),
    });
    return post(`${this.#jobUrl()}/backfills`, {
      missing: this.#one(true, false),
      ...this.#one({ times }, { from: '30s' }, { from: '2m', to: '90s' }),
      ...options,
    });
  }

  #token(): ApiRequest {
    const scope = this.#someFields({
      jobs: () => [this.#one('*', this.#name())],
      limits: () => this.#one('none', '*', [this.#name()]),
      subjects: () => this.#one('none', 'x.>', ['x.*', 'x']),
    });
    const body = { role: 'operator', max_waiting: this.#one(1, 2, 5, 100, null), ...scope };
    return post(`/v1/tokens/team-${this.#tokens.length}`, body);
  }

  #withToken(request: ApiRequest): ApiRequest {
    return { ...request, headers: { ...request.headers, authorization: `Bearer ${pick(this.#random, this.#tokens)}` } };
  }

  #failuresUrl(action: string): string {
    const filter = this.#one('all=true', 'type=x', 'since=1m', `key=${this.#name()}`, `run=${this.#runId()}`);
    return `/v1/queues/${this.#name()}/failures${action}?${filter}`;
  }

  #workerCall(): ApiRequest {
    const { place, executions } = this.#worker;
    const reportedAttempts =
      place === null ? [] : [...executions, `${this.#runId()}-0-1`].filter(() => chance(this.#random, 0.6));
    const job = this.#name();
    return post('/v1/work', {
      worker: this.#one(WORKER_ID, WORKER_ID, WORKER_ID, AGENT_ID),
      name: this.#one('worker', ...NODES),
      jobs: this.#one([job], [job], [job, this.#name()]),
      ...this.#one({}, { ordered: true }, { weights: { [job]: this.#one(1, 3, 1_000, 0) } }),
      kills: chance(this.#random, 0.3),
      slots: this.#one(2, 2, 1, 3),
      ...this.#one({}, {}, { types: { [job]: this.#one(['x'], ['', 'x', 'a/b'], []) } }),
      place,
      runs: reportedAttempts.map((execution) => ({
        execution,
        ended: chance(this.#random, 0.7),
        result_omitted: chance(this.#random, 0.2),
        error: this.#one(null, null, 'failed'),
      })),
      wait: this.#one('0s', '200ms'),
      leaving: chance(this.#random, 0.05),
    });
  }

  #read(): ApiRequest {
    const url = this.#one(
      `${this.#jobUrl()}${this.#one('', '/runs', '/executions', '/fires', '/missed?times=5', '/why', '/score', '/versions', '/ranges', '/stats?since=500d')}`,
      `/v1/${this.#one('jobs', 'jobs?root=true', 'runs', 'runs?group=job', 'runs?state=delayed', 'failures', 'busy', 'members', 'audit', 'limits', 'calendars', 'starts', 'upcoming?periods=true', 'starts?queues=true', 'stats/jobs?_sort=change&days=true', 'runs?since=1m')}`,
      `/v1/runs?key=${encodeURIComponent(this.#id())}`,
      `/v1/queues${this.#one('', '?_sort=oldest', `/${this.#name()}`)}`,
      `/v1/runs/${this.#runId()}`,
      `/v1/queues/${this.#name()}/history?${this.#one('', 'since=1h', 'since=30d&points=1', 'until=20d', 'until=1m', `until=${this.#time(0).slice(0, 10)}`)}`,
      `/v1/runs/${this.#one('find?limit=1', 'count?by=node', 'count?by=group', 'count?by=hour', 'count?by=type')}&${this.#one(`job=${this.#name()}`, 'phase=active', 'phase=failed', 'type=x', 'header=a=1', 'text=a', 'cursor=YQ.s9.1.2.3.4.5.6')}`,
      `/v1/search?text=${this.#one('a', '1', '%22:[', '')}&${this.#one('limit=1', `job=${this.#name()}`, 'state=failed', 'since=1m', 'until=1m', 'cursor=YQ.s9.1.2.3')}`,
      `/v1/${this.#one('join-tokens', 'identities', 'cluster/backups', 'deleted-jobs', 'deleted-jobs?find=x&limit=1&cursor=9')}`,
      `/v1/batches/${pick(this.#random, this.#batches)}${this.#one('', '/results', '/results?limit=1&cursor=1')}`,
      `/v1/workflows?steps=true${this.#one('', `&job=${this.#name()}`, '&state=waiting,failed&since=1m')}`,
      `/v1/workflows/${this.#runId()}${this.#one('', '?wait=100ms', `?limit=1&cursor=${this.#name()}`)}`,
    );
    return { method: 'GET', url };
  }

  #pools(): Pools {
    return {
      random: this.#random,
      name: () => this.#name(),
      id: () => this.#id(),
      duration: () => this.#duration(),
      time: (offsetMs) => this.#time(offsetMs),
    };
  }

  #parentFields(): FieldGenerators {
    const parent = (name: string) => `${name} ${this.#one('succeeded', 'failed', 'ended', 'missed', 'always')}`;
    return {
      parent_job: (job) => this.#otherName(job),
      after: (job) => [...new Set([this.#otherName(job), this.#otherName(job)])].map(parent),
    };
  }

  #put(name: string): ApiRequest {
    return post(`/v1/jobs${this.#one('', '', '?runoncreate')}`, this.#document(name));
  }

  #document(name: string): object {
    const { parent_job, after, ...others } = this.#someFields(this.#jobFields, name);
    const parents = after === undefined ? { parent_job } : { after, after_any: chance(this.#random, 0.3) };
    const fields = this.names.length > 1 ? { ...others, ...parents } : others;
    const hasParent =
      this.names.length > 1 && (after === undefined ? parent_job !== undefined : chance(this.#random, 0.5));
    return {
      name,
      schedule: hasParent
        ? ''
        : this.#one(...SCHEDULES, `@every ${this.#duration()}`, `@at ${this.#time(this.#one(-5_000, 0, 2_000))}`),
      executor: 'shell',
      executor_config: 'executor' in fields ? {} : { command: 'true' },
      concurrency: this.#one('allow', 'forbid', 'queue', 'replace', 'queue-all'),
      keep_runs: this.#one(1, 1, 2, 100),
      webhook_secret: SECRET,
      ...fields,
    };
  }

  #runMany(name: string, count: number): ApiRequest {
    const followUp = { job: name, payload: 'a', type: this.#one(null, 'x'), only_if: this.#one(null, 'succeeded') };
    const next = chance(this.#random, 0.3) ? [['then', this.#one(this.#name(), followUp)]] : [];
    const body = { runs: this.#many(count, () => this.#options()), ...Object.fromEntries(next) };
    return post(`/v1/${this.#one('jobs', 'queues')}/${name}/runs`, body);
  }

  #runBody(): object {
    return { ...this.#options(), ...(chance(this.#random, 0.15) ? { node: this.#one(...NODES) } : {}) };
  }

  #options(): object {
    const { at, ...others } = this.#someFields(this.#runOptions);
    const options = 'delay' in others ? others : { ...others, at };
    return 'key_for' in options || 'on_same_key' in options ? { key: this.#id(), ...options } : options;
  }

  #limit(name: string): ApiRequest {
    const rate = this.#one('none', 'none', '2/second', '3/minute');
    return { method: 'PUT', url: `/v1/limits/${name}?units=${this.#one(0, 1, 2, 5)}&rate=${rate}` };
  }

  #calendar(name: string): ApiRequest {
    return { method: 'PUT', url: `/v1/calendars/${name}`, body: { closed: this.#one(...CLOSED_PERIODS) } };
  }

  /** A request id or key: mostly `x`, or what the server might derive from it or from something that it has returned. */
  #id(): string {
    const base = this.#one('x', 'x', 'x', this.#name());
    return this.#one(
      ...[base, base, base, base],
      `${base} ${this.#one(0, 1, 2)}`,
      `${base} ${this.#index(4)}`,
      `${base} 0 ${this.#index(4)}`,
      this.#one(sha256Hex(`${base} part 1`), sha256Hex(`${base} job`), `event ${sha256Hex(base)}`, hashKey(base)),
      this.#one(
        `again ${this.#runId()}`,
        this.#runId(),
        partsOfRun(this.#runId())[1],
        pick(this.#random, this.#batches),
      ),
    );
  }

  /** A log index near the current one, which callers see in versions and batch ids. */
  #index(offsetMax: number): number {
    return Math.max(1, this.#cluster.state.meta.appliedIndex + Math.round(this.#random() * offsetMax));
  }

  #runId(): string {
    const { runIds } = this.#cluster.replica;
    return pick(this.#random, runIds.slice(-this.#one(1, 3, 10, 100))) ?? '0-5-s0';
  }

  /** Mostly for a time at or near either end of a range in the job's history. */
  #backfill(name: string): ApiRequest {
    const fire = pick(this.#random, this.#cluster.replica.fires(name).slice(-4));
    const atMs = fire && this.#one(fire.firstMs, fire.lastMs, fire.lastMs, fire.firstMs + 10_000, fire.lastMs - 2_000);
    const time = atMs === undefined ? this.#time(-MINUTE_MS) : new Date(atMs).toISOString();
    return post(`/v1/jobs/${name}/run?wait=false&missing=${this.#one(true, false)}`, { scheduled_at: time });
  }

  #time(offsetMs: number): string {
    if (chance(this.#random, 0.1)) return pick(this.#random, EXTREME_TIMES);
    return new Date(this.#cluster.nowMs + offsetMs).toISOString().replace(/\.\d+/, '');
  }

  #waitParameter(): string {
    return this.#one('wait=false', 'wait=false', 'wait=false', 'timeout=100ms');
  }

  #jobUrl(): string {
    return `/v1/jobs/${this.#name()}`;
  }

  #name(): string {
    return pick(this.#random, this.names);
  }

  #otherName(job: string): string {
    return (
      pick(
        this.#random,
        this.names.filter((name) => name !== job),
      ) ?? job
    );
  }

  #duration(): string {
    return pick(this.#random, chance(this.#random, 0.12) ? EXTREME_DURATIONS : DURATIONS);
  }

  #someFields(choices: FieldGenerators, job = ''): Record<string, unknown> {
    const chosen = Object.entries(choices).filter(() => chance(this.#random, 0.5));
    return Object.fromEntries(chosen.map(([name, draw]) => [name, draw(job)]));
  }

  #many<Item>(count: number, draw: () => Item): Item[] {
    return Array.from({ length: count }, draw);
  }

  #one<const Items extends readonly unknown[]>(...items: Items): Items[number] {
    return pick(this.#random, items);
  }
}

export function putPlainJob(name: string): ApiRequest {
  return post('/v1/jobs', { name, schedule: '@manually', executor: 'shell', executor_config: { command: 'true' } });
}

function withId(request: ApiRequest, id: string): ApiRequest {
  return { ...request, headers: { 'Idempotency-Key': id, traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01` } };
}

function post(url: string, body?: unknown): ApiRequest {
  return { method: 'POST', url, body };
}
