/** An incident on a virtual cluster: four units of work, each of which succeeds, fails or is missed. */

import assert from 'node:assert/strict';
import type { Random } from '../../../src/base/random.ts';
import { HOUR_MS, MINUTE_MS } from '../../../src/base/time-units.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { startWithPast } from '../../helpers/cluster-past.ts';
import { pick } from '../../helpers/seed.ts';
import { NOON_MS } from '../../scheduler/machine.ts';
import { chance } from '../../sim/draw.ts';
import { at, type Reply } from '../http-transport.ts';
import { type ApiRequest, VirtualCluster } from '../virtual-cluster.ts';

export const SUBJECTS = ['job', 'schedule', 'request', 'workflow'] as const;
export type Subject = (typeof SUBJECTS)[number];

/** A unit is a scheduled time, or a request with that text as its payload. */
export const UNITS: readonly string[] = [0, 1, 2, 3].map((hour) =>
  new Date(NOON_MS + hour * HOUR_MS + 30 * MINUTE_MS).toISOString(),
);

/** What a run was for and how it ended, without anything that the product concludes from that. */
export interface SeenRun {
  readonly id: string;
  readonly job: string;
  readonly unit: string;
  readonly workflow: string | undefined;
  readonly end: string | undefined;
}

export function enqueueRequest(unit: string, query = ''): ApiRequest {
  const url = `/v1/jobs/bill/run?wait=false${query}`;
  return { method: 'POST', url, body: { payload: unit }, headers: { 'idempotency-key': unit } };
}

export class Incident {
  readonly subject: Subject;
  readonly random: Random;
  /** The requests so far, to explain a failure. */
  readonly log: string[] = [];
  cluster: VirtualCluster;
  failureRate = 0.75;
  readonly #servers: number;
  readonly #runs = new Map<string, SeenRun>();

  constructor(subject: Subject, random: Random, servers: number) {
    this.subject = subject;
    this.random = random;
    this.#servers = servers;
    this.cluster = this.#newCluster();
  }

  /** A workflow has the jobs `bill` and `send`, and the other subjects only the first. */
  get jobs(): readonly string[] {
    return this.subject === 'workflow' ? ['bill', 'send'] : ['bill'];
  }

  async begin(): Promise<void> {
    const { cluster, subject, random } = this;
    await startWithPast(cluster);
    const timing = { schedule: '30 12-15 * * *', catch_up: 'none' };
    const common = { command: 'true', timezone: 'UTC', targets: 1, retries: 0 };
    const fields = {
      ...common,
      ...pick(random, [{}, {}, { keep_runs: 1, keep_results_for: '0s', keep_failures_for: '1d' }]),
    };
    this.log.push(JSON.stringify(fields));
    if (subject === 'job' || subject === 'workflow')
      await this.ok('POST', '/v1/jobs', { name: 'bill', ...fields, ...timing });
    else await this.ok('PUT', '/v1/queues/bill', fields);
    if (subject === 'workflow') await this.ok('POST', '/v1/jobs', { name: 'send', after: 'bill', ...fields });
    if (subject === 'schedule')
      await this.ok('PUT', '/v1/queues/bill/schedules', { schedules: [{ key: 'c7', ...timing }] });
    for (const unit of UNITS) {
      if (subject === 'request') await this.send([enqueueRequest(unit)]);
      else await this.#restart(Date.parse(unit) - cluster.nowMs + (chance(random, 0.4) ? 10 * MINUTE_MS : 0));
      await this.untilIdle();
    }
    this.log.length = 1;
  }

  /** Whether the short history of some seeds has dropped the run. */
  isDropped({ id, end }: SeenRun): boolean {
    return end !== undefined && !this.cluster.replica.rows().has(keys.runById(id));
  }

  /** Oldest first. Runs that end after `index` count as active. */
  runs(index = Number.POSITIVE_INFINITY): readonly SeenRun[] {
    const { createdRuns, ends } = this.cluster.replica;
    for (const { id, job, workflow, scheduledAtMs, change } of createdRuns) {
      const atMs = workflow?.logicalMs ?? scheduledAtMs;
      const unit =
        atMs === null ? UNITS.find((one) => JSON.stringify(change).includes(one)) : new Date(atMs).toISOString();
      this.#runs.set(id, { id, job, unit: unit ?? assert.fail(id), workflow: workflow?.id, end: undefined });
    }
    for (const [id, run] of this.#runs) {
      const end = ends.get(id);
      if (end !== undefined && end.index <= index) this.#runs.set(id, { ...run, end: end.state });
    }
    return [...this.#runs.values()];
  }

  async send(requests: readonly ApiRequest[]): Promise<readonly Reply[]> {
    const replies = await this.cluster.send(requests);
    for (const [index, { method, url, body }] of requests.entries()) {
      const { status, headers, text } = replies[index] as Reply;
      const said = status < 300 ? (headers['carillon-warning'] ?? '') : at(JSON.parse(text), 'detail');
      if (method !== 'GET')
        this.log.push(`${index > 0 ? '  with ' : ''}${url} ${JSON.stringify(body) ?? ''} -> ${status} ${said}`);
      assert.ok(status < 300 || [404, 409, 410].includes(status), text);
    }
    return replies;
  }

  async ok(method: string, url: string, body?: unknown): Promise<unknown> {
    const [reply = assert.fail()] = await this.send([{ method, url, body }]);
    assert.ok(reply.status < 300, reply.text);
    return reply.json;
  }

  async items<Item>(url: string): Promise<readonly Item[]> {
    return at(await this.ok('GET', `${url}&consistent=true`), 'items') as Item[];
  }

  async untilIdle(): Promise<void> {
    for (let seconds = 0; seconds < 120; seconds += 1) {
      await this.cluster.runFor(1_000);
      const isRunning = [...this.cluster.replica.rows().values()].some(
        (row) => row.type === 'run' && row.finishedMs === undefined,
      );
      if (!isRunning && (await this.items('/v1/backfills?active=true')).length === 0) return;
    }
    assert.fail('the runs do not end');
  }

  /** A single server succeeds itself. */
  failOver(): Promise<void> {
    this.log.push('failover');
    return this.#servers === 1 ? this.#restart(0) : this.cluster.failOver();
  }

  async #restart(downtimeMs: number): Promise<void> {
    for (const server of this.cluster.servers) this.cluster.crash(server);
    this.cluster.jump(downtimeMs);
    await this.cluster.start();
  }

  /** Continues in a new cluster, from a backup of this moment. */
  async restore(): Promise<void> {
    this.log.push('restore');
    const old = this.cluster;
    const rows: unknown[] = [];
    const read = async (): Promise<void> => {
      await old.context.backend.catchUp();
      for await (const items of await old.context.backend.backup({ isJobsOnly: false, hasOutputs: false }))
        for (const item of items)
          if (item.type === 'head') this.runs(item.head.index);
          else if (item.type === 'row') rows.push([item.row.key, JSON.parse(item.row.value)]);
    };
    await old.settled(read());
    this.cluster = this.#newCluster();
    this.cluster.jump(old.nowMs - this.cluster.nowMs);
    await this.cluster.start();
    const step = async (fields: object): Promise<unknown> => {
      const [reply] = await this.cluster.send([
        { method: 'POST', url: '/v1/cluster/restore', body: { backup: 'a', ...fields } },
      ]);
      assert.equal(reply?.status, 200, reply?.text);
      return at(reply?.json, 'done');
    };
    await step({ step: 'begin', level: old.state.meta.featureLevel });
    while (rows.length > 0) await step({ step: 'rows', rows: rows.splice(0, 100) });
    while ((await step({ step: 'end' })) !== true) await this.cluster.runFor(100);
  }

  #newCluster(): VirtualCluster {
    const cluster = new VirtualCluster(1, {
      moreServers: this.#servers - 1,
      slots: pick(this.random, [1, 3]),
      firstRequestId: this.log.length * 1_000,
    });
    cluster.replica.startAtLevel(cluster.server.knownLevel);
    cluster.fateOf = ({ job }) => ({
      runMs: pick(this.random, [0, 50, 900]),
      // A root that mostly failed would leave few steps to repair.
      outcome: chance(this.random, this.failureRate / (job === this.jobs.at(-1) ? 1 : 2)) ? 'failed' : 'succeeded',
      outputBytes: 0,
    });
    return cluster;
  }
}
