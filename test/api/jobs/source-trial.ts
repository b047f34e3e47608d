/**
 * Finds out which sources of runs a job field affects. Each source gets two jobs on a real server, which differ only in
 * that field. Both are triggered, and the field applies if the results differ.
 */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { startByEvents } from '../../../src/api/runs/start-by-event.ts';
import type { AttemptSpec } from '../../../src/executors/executor.ts';
import { type Effect, type RunSource, SOURCE_NAMES } from '../../../src/jobs/field-sources.ts';
import { causeOfRun, partsOfRun } from '../../../src/jobs/ids.ts';
import { CAUSE, type Cause } from '../../../src/jobs/run.ts';
import { NOOP_NOTIFIER } from '../../../src/messages/notifier-actor.ts';
import { jobNamed } from '../../../src/scheduler/state/core/apply-context.ts';
import { jobView } from '../../../src/scheduler/state/model/reader.ts';
import { findRun } from '../../../src/scheduler/state/model/run-lookup.ts';
import type { RunRow } from '../../../src/scheduler/state/model/run-row.ts';
import { StreamFeed } from '../../../src/streams/stream-feed.ts';
import { at, type Reply } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

type Document = Readonly<Record<string, unknown>>;

export interface Subject {
  readonly name: string;
  readonly source: RunSource;
  /** A job for `after`. It runs only for the sources `parent` and `schedule`, so that it adds no runs to the others. */
  readonly parent: string;
}

/** A situation in which a field makes a difference. */
export interface Scenario {
  /** The field's value, or a function that returns it. */
  readonly value: string | number | boolean | Document | ((subject: Subject) => unknown);
  /** Other fields of both jobs. */
  readonly base?: Document | ((subject: Subject) => Document);
  readonly cron?: string;
  /** Both jobs need a concurrency limit of one unit, which an earlier run holds. */
  readonly isBlocked?: true;
  /** The options of manual runs that start the evening before, and never end. */
  readonly earlier?: readonly Document[];
  /** Enqueue options, for the sources that take them. */
  readonly options?: Document;
  readonly webhookQuery?: string;
  /** The job `overnight` starts at 23:00, and ends after midnight. */
  readonly runsOvernight?: true;
  readonly isPaused?: true;
  readonly fails?: true;
  readonly downtimeMs?: number;
  /** The jobs get these fields, and are triggered again a day later. */
  readonly secondDay?: Document;
  /** How long the effect takes to show. */
  readonly settleMs?: number;
  /** Cancels the first earlier run after the trigger. */
  readonly unblocks?: true;
  /** Default: the phases of the source's runs. */
  readonly observe?: (trial: SourceTrial, subject: Subject) => unknown;
}

const HOUR_MS = 3_600_000;
/** Sunday at 03:00 in Berlin, where the clock has just skipped an hour. */
const DUE_MS = Date.UTC(2026, 2, 29, 1);
const SECRET = 'a-long-random-text';
const JOB = { command: 'true', schedule: '@manually', timezone: 'Europe/Berlin', targets: 1, tags: { role: 's1' } };
const DAILY = '0 3 * * *';
const OTHER_JOBS = [
  { ...JOB, name: 'parent', schedule: DAILY },
  { ...JOB, name: 'idle' },
  { ...JOB, name: 'overnight' },
];
const SUBJECTS = SOURCE_NAMES.flatMap(subjectsOf);

const CAUSES: Record<RunSource, Cause> = {
  ...{ schedule: CAUSE.schedule, 'queue-schedule': CAUSE.hand, enqueue: CAUSE.hand, parent: CAUSE.parent },
  ...{ backfill: CAUSE.backfill, nats: CAUSE.event, stream: CAUSE.event, webhook: CAUSE.event, boot: CAUSE.event },
};

export class SourceTrial {
  /** As JSON. */
  readonly notifications: string[] = [];
  readonly cluster = new VirtualCluster(1, {
    slots: 100,
    notifier: {
      ...NOOP_NOTIFIER,
      send: async (notification) => {
        this.notifications.push(JSON.stringify(notification));
        return [];
      },
    },
  });
  readonly tasks: AttemptSpec[] = [];
  readonly #field: string;
  readonly #scenario: Scenario;
  readonly #cron: string;
  readonly #earlierRuns = new Map<string, string[]>();
  readonly #refused = new Set<string>();
  #edits: Document = {};

  constructor(field: string, scenario: Scenario) {
    this.#field = field;
    this.#scenario = scenario;
    this.#cron = scenario.cron ?? DAILY;
    this.cluster.fateOf = (task) => {
      this.tasks.push(task);
      const isEarlier = String(task.config['env']).includes('EARLIER');
      const outcome = scenario.fails && task.job !== 'parent' ? 'failed' : 'succeeded';
      return { runMs: isEarlier ? HOUR_MS : task.job === 'overnight' ? 500 : 10, outcome, outputBytes: 0 };
    };
  }

  async effects(): Promise<Record<string, Effect>> {
    await this.#play();
    const { observe = (_trial, subject) => this.runs(subject).map(({ phase }) => phase) } = this.#scenario;
    const effects: Record<string, Effect> = {};
    for (const source of SOURCE_NAMES) {
      const [control, subject] = subjectsOf(source);
      const [without, withField] = [await observe(this, control), await observe(this, subject)];
      const isSame = JSON.stringify(without) === JSON.stringify(withField);
      effects[source] = isSame ? 'ignored' : this.#refused.has(subject.name) ? 'refused' : 'applies';
    }
    return effects;
  }

  /** The retained runs that the source has created. */
  runs({ name, source }: Subject): readonly RunRow[] {
    const { state, replica } = this.cluster;
    const uid = jobNamed(state, name)?.uid;
    return replica.runIds
      .filter((id) => partsOfRun(id)[0] === uid && causeOfRun(id) === CAUSES[source])
      .filter((id) => !this.#earlierRuns.get(name)?.includes(id))
      .flatMap((id) => findRun(state, id) ?? []);
  }

  async call(method: string, url: string, body?: unknown, headers: Record<string, string> = {}): Promise<Reply> {
    return (await this.cluster.send([{ method, url, body, headers }]))[0] as Reply;
  }

  async ok(method: string, url: string, body?: unknown): Promise<unknown> {
    const { status, text, json } = await this.call(method, url, body);
    assert.ok(status < 300, `${url}: ${text}`);
    return json;
  }

  async #play(): Promise<void> {
    const { cluster } = this;
    // The restarted agent starts its @reboot runs after about a second.
    const { isBlocked, runsOvernight, secondDay, settleMs = 1_500, unblocks } = this.#scenario;
    cluster.jump(DUE_MS - 3 * HOUR_MS - cluster.nowMs);
    await cluster.start();
    for (const day of ['sun', 'mon']) await this.ok('PUT', `/v1/calendars/${day}`, { closed: [day] });
    await this.ok('PUT', '/v1/jobs', OTHER_JOBS);
    if (isBlocked) for (const { name } of SUBJECTS) await this.ok('PUT', `/v1/limits/${name}?units=1`);
    await this.#saveJobs();
    for (const subject of SUBJECTS) await this.#prepare(subject);
    if (runsOvernight) await this.ok('POST', '/v1/jobs/overnight/run?wait=false');
    await cluster.runFor(100);
    await this.#playDay(0);
    if (secondDay !== undefined) {
      await cluster.runFor(settleMs);
      this.#edits = secondDay;
      await this.#saveJobs();
      await this.#playDay(1);
    }
    if (unblocks) for (const [first] of this.#earlierRuns.values()) await this.ok('POST', `/v1/runs/${first}/stop`);
    await cluster.runFor(settleMs);
  }

  /** Triggers each job once. */
  async #playDay(day: number): Promise<void> {
    const { cluster } = this;
    const startMs = DUE_MS + day * 24 * HOUR_MS + (this.#scenario.downtimeMs ?? 0);
    cluster.jump(startMs - cluster.nowMs);
    while (this.tasks.filter(({ job }) => job === 'parent').length === day) {
      assert.ok(cluster.nowMs < startMs + 30_000, 'the leader has noticed the new time');
      await cluster.runFor(200);
    }
    for (const subject of SUBJECTS) if (!this.#refused.has(subject.name)) await this.#trigger(subject, day);
    await cluster.runFor(500);
    cluster.crash(cluster.agent);
    await cluster.start();
  }

  async #saveJobs(): Promise<void> {
    const documents = SUBJECTS.map((subject) => this.#document(subject));
    for (const saved of (await this.ok('PUT', '/v1/jobs', documents)) as { name: string; outcome: string }[])
      if (saved.outcome === 'refused') this.#recordRefusal(saved.name, JSON.stringify(saved));
  }

  async #prepare(subject: Subject): Promise<void> {
    const { name, source } = subject;
    const { isBlocked, earlier = isBlocked ? [{}] : [], isPaused, options } = this.#scenario;
    for (const terms of earlier) {
      const body = { ...terms, tags: JOB.tags, env: { EARLIER: '1' } };
      const id = String(at(await this.ok('POST', `/v1/jobs/${name}/run?wait=false`, body), 'run.id'));
      this.#earlierRuns.set(name, [...(this.#earlierRuns.get(name) ?? []), id]);
    }
    if (isPaused) await this.ok('POST', `/v1/jobs/${name}/pause`);
    const schedules = [{ key: 'customer', schedule: this.#cron, ...options }];
    if (source === 'queue-schedule') await this.#request(subject, 'PUT', `/v1/queues/${name}/schedules`, { schedules });
  }

  #document(subject: Subject): Document {
    const { name, source } = subject;
    const { base, value, isBlocked } = this.#scenario;
    const fields = {
      ...(isBlocked && { limits: { [name]: 1 } }),
      ...(typeof base === 'function' ? base(subject) : base),
      ...(name.endsWith('-with') && { [this.#field]: typeof value === 'function' ? value(subject) : value }),
    };
    const triggers: Partial<Record<RunSource, Document>> = {
      schedule: { schedule: this.#cron },
      parent: 'parent_job' in fields ? {} : { after: 'parent' },
      nats: { nats_subjects: name },
      stream: { nats_stream: name, nats_subjects: name },
      webhook: { webhook_secret: SECRET },
      boot: { schedule: '@reboot', tags: { role: 'a1' } },
    };
    return { name, ...JOB, ...triggers[source], ...fields, ...this.#edits };
  }

  async #trigger(subject: Subject, day: number): Promise<void> {
    const { name, source } = subject;
    const { cluster } = this;
    const { options, webhookQuery = '' } = this.#scenario;
    const payload = { day };
    const body = Buffer.from(JSON.stringify(payload));
    const row = jobNamed(cluster.state, name);
    // An ephemeral job is gone after its run.
    if (row === undefined) return;
    if (source === 'enqueue') {
      await this.#request(subject, 'POST', `/v1/jobs/${name}/run?wait=false`, { payload, ...options });
    } else if (source === 'backfill') {
      // The job gets its schedule only now, so that it has no scheduled run.
      const isScheduled = row.job.parentJob === '';
      if (isScheduled) await this.ok('PUT', `/v1/jobs/${name}`, { ...this.#document(subject), schedule: this.#cron });
      const times = isScheduled ? { from: '1h' } : { times: [new Date(DUE_MS).toISOString()] };
      await this.#request(subject, 'POST', `/v1/jobs/${name}/backfills`, times);
    } else if (source === 'webhook') {
      const signature = `sha256=${createHmac('sha256', SECRET).update(body).digest('hex')}`;
      const headers = { 'x-github-event': 'push', 'x-hub-signature-256': signature };
      await this.call('POST', `/v1/hooks/${name}${webhookQuery}`, payload, headers);
    } else if (source === 'nats') {
      const event = { body, requestId: `${name} ${day}`, by: { door: 'nats' } } as const;
      await cluster.settled(startByEvents(cluster.context, row.job, [event]));
    } else if (source === 'stream') {
      const message = { sequence: day + 1, storedMs: Math.floor(cluster.nowMs), subject: name, headers: {}, body };
      const feed = new StreamFeed(cluster.context, jobView(cluster.state, row), new AbortController().signal);
      // Not awaited: a feed waits while its job accepts no runs, and fails if the job is disabled.
      feed
        .add([{ ...message, acknowledge: () => {}, terminate: assert.ifError }])
        .catch((error: unknown) => assert.match(String(error), /is disabled/));
    }
  }

  /** Records a refusal of the combination. A disabled job, a full backlog or an empty period is the field's effect. */
  async #request({ name }: Subject, method: string, url: string, body: Document): Promise<void> {
    const { status, text } = await this.call(method, url, body);
    if (status < 300 || /is disabled|waiting or delayed|has no scheduled time/.test(text)) return;
    this.#recordRefusal(name, text);
  }

  #recordRefusal(name: string, text: string): void {
    assert.ok(name.endsWith('-with') && text.includes(this.#field), `${name}: ${text}`);
    this.#refused.add(name);
  }
}

function subjectsOf(source: RunSource): [without: Subject, withField: Subject] {
  const parent = source === 'parent' || source === 'schedule' ? 'parent' : 'idle';
  return [
    { name: `${source}-without`, source, parent },
    { name: `${source}-with`, source, parent },
  ];
}
