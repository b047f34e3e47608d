/** A virtual cluster with default settings, polling workers, and a Slack receiver of `all-problems`. */
import assert from 'node:assert/strict';
import { readReceiver } from '../../src/api/notifications/read-receiver.ts';
import type { Attention } from '../../src/api/problems/schemas.ts';
import type { ServerBackend } from '../../src/api/server-backend.ts';
import { DiskReader } from '../../src/api/state/disk-reader.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import type { JobNotification, Notifier } from '../../src/messages/notification.ts';
import { NOOP_NOTIFIER } from '../../src/messages/notifier-actor.ts';
import { renderNotification } from '../../src/messages/render.ts';
import { recipientsOf } from '../../src/messages/routing.ts';
import { type StoredReceiver, withStoredReceivers } from '../../src/messages/stored-receivers.ts';
import { IncidentReporter } from '../../src/monitoring/incidents/incident-reporter.ts';
import { AttentionWatch } from '../../src/monitoring/problems/attention-watch.ts';
import type { Intent } from '../../src/scheduler/state/model/intent.ts';
import { at, type Reply } from '../api/http-transport.ts';
import { type ClusterOptions, VirtualCluster } from '../api/virtual-cluster.ts';
import { createSender } from '../messages/create-sender.ts';

export const MINUTE_MS = 60_000;
export const FOREVER_MS = 1_000 * MINUTE_MS;
export const TEAM_AND_PAGER = { team: { on: 'incident' }, pager: { type: 'webhook', on: 'incident' } };
export const WITH_HTTP = { executors: { executorKinds: ['shell', 'http'] } };
export const BOTH_RECEIVERS = { ops: {}, team: { on: 'incident' } };
const STEP_MS = 5_000;

interface Worker {
  mode: 'working' | 'hanging' | 'throwing' | 'snoozing' | 'dead';
}

export class Scene {
  readonly cluster: VirtualCluster;
  /** How long the attempts of a job take. Default: 10 ms. */
  readonly durations = new Map<string, number>();
  readonly failing = new Set<string>();
  /** The output with which a job's attempts fail. */
  readonly errors = new Map<string, string>();
  /** The receivers that refuse everything. */
  readonly unreachable = new Set<string>();
  /** Called every five seconds. */
  readonly activities = new Set<() => Promise<unknown>>();
  readonly sent: { readonly to: string; readonly message: JobNotification; readonly atMs: number }[] = [];
  readonly #sender = createSender({}).sender;
  readonly #settings = this.#sender.post;
  readonly #stored = new Map<string, StoredReceiver>();
  #watched: { readonly backend: ServerBackend; readonly services: readonly { round(): Promise<void> }[] } | undefined;
  #headers: Record<string, string> = {};
  #serial = 0;
  #hasRefused = false;

  /** `receivers` has the fields of each stored receiver, by name. */
  static async start(options: ClusterOptions & { receivers?: Record<string, object>; minutesEarly?: number } = {}) {
    const scene = new Scene(options);
    for (const [name, fields] of Object.entries(options.receivers ?? { ops: {} })) scene.addReceiver(name, fields);
    for (const node of [scene.cluster.server, scene.cluster.agent])
      node.skewMs -= (options.minutesEarly ?? 0) * MINUTE_MS;
    await scene.cluster.start();
    await scene.pass(0.1);
    return scene;
  }

  constructor(options: ClusterOptions) {
    const notifier: Notifier = {
      ...NOOP_NOTIFIER,
      onSubscriptions: (listener) => this.#sender.onSubscriptions(listener),
      send: async (message, only) => {
        const recipients = only ?? recipientsOf(this.#sender.post, message);
        for (const to of recipients)
          if (!this.unreachable.has(to)) this.sent.push({ to, message, atMs: this.cluster.nowMs });
        this.#hasRefused ||= this.unreachable.size > 0;
        return recipients.filter((to) => this.unreachable.has(to)).map((receiver) => ({ receiver, error: 'is down' }));
      },
    };
    this.cluster = new VirtualCluster(1, { ...options, notifier });
    this.cluster.fateOf = ({ job }) => ({
      runMs: this.durations.get(job) ?? 10,
      outcome: this.failing.has(job) || this.errors.has(job) ? 'failed' : 'succeeded',
      outputBytes: this.errors.get(job)?.length ?? 0,
      output: this.errors.get(job) ?? '',
    });
  }

  addReceiver(name: string, fields: object = {}) {
    const body = Buffer.from(JSON.stringify({ type: 'slack', url: 'http://127.0.0.1/', ...fields }));
    const { route, options } = readReceiver(body);
    this.#stored.set(name, { ...route, name, options });
    this.#sender.renew(withStoredReceivers(this.#settings, [...this.#stored.values()]));
  }

  /** The event types that a receiver has got, each with its kind of problem. */
  heard(receiver = 'ops') {
    return this.sent
      .filter(({ to }) => to === receiver)
      .map(({ message: { happening, kind } }) => (kind === undefined ? happening : `${happening} ${kind}`));
  }

  reports(receiver = 'team') {
    return this.sent.flatMap(({ to, message }) => (to === receiver && message.report) || []);
  }

  /** Every change that the receiver has got. */
  changes(receiver = 'team') {
    return this.reports(receiver).flatMap(({ changes }) => changes);
  }

  /** The receiver's messages as people read them. */
  texts(receiver = 'team') {
    const context = { cluster: 'main', nodeName: 's1', publicUrl: 'https://s1', zones: createIntlZones() };
    return this.sent
      .filter(({ to }) => to === receiver)
      .map(({ message }) => renderNotification(message, context))
      .map(({ title, variables }) => `${title}\n${variables.Report}`);
  }

  /** The incidents that are open according to the receiver's last word on each. */
  open(receiver = 'team') {
    const latest = new Map(
      this.reports(receiver).flatMap(({ changes }) => changes.map((one) => [one.key, one] as const)),
    );
    return [...latest.values()].filter(({ change }) => change !== 'resolved');
  }

  transcript(receiver = 'team') {
    return this.reports(receiver)
      .flatMap(({ atMs, changes }) =>
        changes.map((one) => `\n${new Date(atMs).toISOString()} ${one.change} ${one.key} (${one.jobs}): ${one.cause}`),
      )
      .join('');
  }

  async problems() {
    return ((await this.ok('GET /v1/attention')) as Attention).items;
  }

  async shown() {
    return (await this.problems()).map(({ kind }) => kind);
  }

  async pass(minutes: number) {
    const untilMs = this.cluster.nowMs + minutes * MINUTE_MS;
    while (this.cluster.nowMs < untilMs) {
      for (const activity of this.activities) await activity();
      await this.cluster.runFor(STEP_MS);
      await this.#round();
    }
  }

  async passUntil(minutesMax: number, isDone: () => boolean) {
    const untilMs = this.cluster.nowMs + minutesMax * MINUTE_MS;
    while (!isDone()) {
      assert.ok(this.cluster.nowMs < untilMs, `timed out waiting for ${isDone}${this.transcript()}`);
      await this.pass(STEP_MS / MINUTE_MS);
    }
  }

  /** Like `pass`, but with a single round at the end of the time. */
  async skip(durationMs: number) {
    this.cluster.jump(durationMs);
    await this.#round();
  }

  async #round() {
    const { backend, services } = this.#leader();
    const round = async () => {
      await backend.refreshFacts();
      for (const service of services) await service.round();
    };
    await this.cluster.settled(round());
    // Each delivery needs a turn of the event loop, which `runFor` gives only at its end.
    while (this.cluster.state.meta.messages?.due && !this.#hasRefused) await this.cluster.runFor(10);
  }

  async call(route: string, body?: unknown, headers = this.#headers) {
    const [method = '', url = ''] = route.split(' ');
    return (await this.cluster.send([{ method, url, body, headers }]))[0] as Reply;
  }

  async ok(route: string, body?: unknown) {
    const { status, text, json } = await this.call(route, body);
    assert.ok(status < 300, `${route}: ${text}`);
    return json;
  }

  submit(intent: Intent) {
    const { backend, makeRequestId } = this.cluster.context;
    return this.cluster.settled(backend.submit({ requestId: makeRequestId(), bodyHash: '', intent }));
  }

  job(fields: object = {}, name = 'work') {
    const schedule = 'after' in fields ? {} : { schedule: '@manually' };
    return this.ok('POST /v1/jobs', { name, command: 'true', ...schedule, ...fields });
  }

  run(name = 'work', body?: object) {
    return this.ok(`POST /v1/jobs/${name}/run?wait=false`, body);
  }

  /** Runs the job to its end. It fails with `error`, if there is one. */
  async runWith(error: string | undefined, name = 'work') {
    if (error !== undefined) this.errors.set(name, error);
    await this.ok(`POST /v1/jobs/${name}/run?wait=true`);
    this.errors.delete(name);
  }

  /** Creates the job, and lets it fail. */
  async failingJob(name: string, error: string, fields: object = {}) {
    await this.job(fields, name);
    await this.runWith(error, name);
  }

  queue(fields: object = {}) {
    return this.ok('PUT /v1/queues/work', fields);
  }

  enqueue(length: number, options: object = {}) {
    return this.ok('POST /v1/jobs/work/runs', {
      runs: Array.from({ length }, (_, payload) => ({ payload, ...options })),
    });
  }

  /** Ends a hang: cancels the job's running runs, and lets later ones finish. */
  async unblock(name = 'work') {
    this.durations.delete(name);
    await this.ok(`POST /v1/runs/cancel?job=${name}&phase=running`);
  }

  /** Returns the header for a new worker token. */
  async token(fields: object = {}) {
    const create = async (name: string, body: object) => ({
      authorization: `Bearer ${at(await this.ok(`POST /v1/tokens/${name}`, body), 'token')}`,
    });
    this.#headers = await create('admin', { role: 'admin' });
    return create('worker', { role: 'runner', ...fields });
  }

  /** Starts a worker for the queue. It finishes each attempt at its next poll. */
  worker(mode: Worker['mode'] = 'working', fields: object = {}, headers = this.#headers): Worker {
    const worker = { mode };
    const identity = { worker: String(++this.#serial).padStart(32, 'a'), jobs: ['work'], slots: 2, wait: '0s' };
    const attempts = new Set<string>();
    let place: string | null = null;
    this.activities.add(async () => {
      if (worker.mode === 'dead') return;
      const end = {
        working: { ended: true },
        throwing: { ended: true, error: 'no database' },
        snoozing: { ended: true, snooze: '5m' },
        hanging: {},
      }[worker.mode];
      const runs = [...attempts].map((execution) => ({ execution, ...end }));
      const { status, json } = await this.call('POST /v1/work', { ...identity, ...fields, place, runs }, headers);
      if (status !== 200) return;
      const answer = json as { place: string; start: { execution: string }[]; done: string[] };
      place = answer.place;
      for (const { execution } of answer.start) attempts.add(execution);
      for (const execution of answer.done) attempts.delete(execution);
    });
    return worker;
  }

  /** Starts a new watch after a failover. */
  #leader() {
    const { context, server } = this.cluster;
    const backend = context.backend as ServerBackend;
    if (this.#watched?.backend !== backend) {
      const reader = new DiskReader(server.running?.consensus?.reader ?? assert.fail('the server is down'));
      backend.readAhead();
      const incidents = new IncidentReporter({ ...context, backend, reader, rules: async () => this.#sender.post });
      this.#watched = { backend, services: [incidents, new AttentionWatch({ ...context, backend, reader })] };
    }
    return this.#watched;
  }
}
