/** Rounds of typed runs with their own policies, for workers that come and go. */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type { KeptFailures } from '../../../src/api/failures/schemas.ts';
import type { ListedRun, WholeRun } from '../../../src/api/runs/schemas.ts';
import { levelOf } from '../../../src/base/features.ts';
import type * as Library from '../../../src/client/connect.ts';
import type { Connection } from '../../../src/client/connection.ts';
import {
  BACKOFF_MS,
  checkTypedWork,
  DELAY_TOLERANCE_MS,
  EXPIRES_IN_MS,
  isExpired,
  JITTER,
  START_WITHIN_MS,
  type TypedHistory,
  type TypedItem,
} from '../checks/check-typed-work.ts';
import type { Finding, Outcome } from '../checks/ledger.ts';
import { until } from '../cluster/wait.ts';
import { Api } from './api.ts';
import { Coverage } from './coverage.ts';
import type { World } from './team.ts';
import { fingerprint, INLINE_BYTES, textOf } from './texts.ts';
import { TYPED_JOB, type TypedPayload, TypedWorkers } from './typed-workers.ts';

interface Order extends Pick<TypedPayload, 'failure'> {
  readonly bytes?: number;
  readonly type?: string | undefined;
  readonly retries?: number;
  readonly retry?: object;
  readonly key?: string;
  readonly on_same_key?: string;
  readonly start_within?: string;
  readonly expires_in?: string;
}

interface Answer {
  readonly outcome: Outcome;
  readonly body?: { readonly batch?: string; readonly runs?: readonly { readonly id?: string }[] };
}

const [RESIZE, ENCODE] = ['image.resize', 'Video/encode:v2'];
const OWN_RETRY = { retry: { delay: `${BACKOFF_MS}ms`, factor: 1, jitter: JITTER } };
const EXPIRY = { start_within: `${START_WITHIN_MS}ms` };
const RAISED_SLOTS = 3;
const PAUSE_MS = 2_000;

export class TypedLoad {
  readonly #world: World;
  readonly #api: Api;
  readonly #client: Connection;
  readonly #workers: TypedWorkers;
  readonly #history: TypedHistory = { items: [], attempts: [], runs: {}, delays: [], keptFailures: [] };
  /** The follow-ups of this round, by batch. */
  readonly #followUps = new Map<string, TypedItem>();

  private constructor(world: World, client: Connection) {
    this.#world = world;
    // These requests must not count as coverage for the teams' steps.
    this.#api = new Api({ ...world.admin.options, coverage: new Coverage() });
    this.#client = client;
    this.#workers = new TypedWorkers(client, this.#history.attempts);
  }

  static async start(world: World, urls: readonly string[]): Promise<TypedLoad> {
    const library: typeof Library = await import(pathToFileURL(join(world.build, 'dist/src/client/connect.js')).href);
    const client = library.createClient(urls.join(), { token: world.admin.options.token, note: () => {} });
    const load = new TypedLoad(world, client);
    const retry = { delay: '100ms', max_delay: '1s' };
    await load.#api.require(`PUT /v1/queues/${TYPED_JOB}`, { retries: 20, retry, lease: '15s' });
    return load;
  }

  /** Completes at least one round. */
  async run(shouldStop: () => boolean): Promise<void> {
    for (await this.#round(); !shouldStop(); await this.#round()) await pause(PAUSE_MS);
  }

  async check(wasClockWrong: boolean): Promise<readonly Finding[]> {
    const { items, attempts, runs, delays } = this.#history;
    const followUps = items.filter(({ after }) => after !== undefined);
    const isRetried = ({ tag, run }: TypedItem): boolean => attempts.some((one) => one.tag === tag && one.run !== run);
    const evidence = {
      'typed-attempts': attempts.filter(({ worker }) => worker.types !== undefined),
      'jittered-delays': delays.filter(({ isExact, delayMs }) => !isExact && delayMs < BACKOFF_MS - DELAY_TOLERANCE_MS),
      'exact-delays': delays.filter(({ isExact }) => isExact),
      'expired-runs': Object.values(runs).filter(isExpired),
      'expired-retries': attempts.filter(({ run }) => isExpired(runs[run])),
      'resumed-attempts': attempts.filter(({ checkpoint }) => checkpoint !== undefined),
      'started-follow-ups': followUps.filter(({ run }) => run !== undefined),
      'skipped-follow-ups': followUps.filter(({ isSkipped }) => isSkipped),
      'retried-large-payloads': items.filter(
        (one) => Number.parseInt(one.payload, 10) > INLINE_BYTES && isRetried(one),
      ),
    };
    for (const [name, { length }] of Object.entries(evidence)) this.#world.coverage.add('typed', name, length);
    await this.#client.close();
    return [...checkTypedWork(this.#history, wasClockWrong)];
  }

  save(): Promise<void> {
    return writeFile(join(this.#world.directory, 'typed-work.json'), JSON.stringify(this.#history, null, 1));
  }

  async #round(): Promise<void> {
    const workers = this.#workers;
    workers.isHolding = true;
    const first = workers.start([RESIZE], 1);
    const resizes = await this.#enqueue(Array.from({ length: 6 }, () => ({ type: RESIZE })));
    await this.#enqueue([{ failure: 'backoff', retries: 0, bytes: INLINE_BYTES + 5_000 }]);
    await this.#enqueue([{ type: ENCODE, ...OWN_RETRY, failure: 'exact' }]);
    await this.#enqueue([{ failure: 'exact', expires_in: `${EXPIRES_IN_MS}ms` }]);
    await this.#enqueue([0, 1, 2].map(() => ({ ...OWN_RETRY, failure: 'backoff' })));
    await this.#enqueue([{ type: RESIZE }, { type: ENCODE, failure: 'backoff' }], true);
    await this.#enqueue([{}, { failure: 'backoff', retries: 0 }], true);
    if (await this.#hasTypedKeys()) await this.#shareKeys();
    const [unserved] = await this.#enqueue([EXPIRY]);
    if (unserved?.run !== undefined) {
      const path = `/v1/runs/${unserved.run}`;
      await until(`${path} expires`, async () => (await this.#api.read<WholeRun>(path)).finished_at !== null);
    }

    const setSlots = (slots: number): Promise<boolean> =>
      first.setSlots(slots).then(
        () => true,
        () => false,
      );
    if ((await setSlots(RAISED_SLOTS)) && resizes.every(({ outcome }) => outcome === 'accepted')) {
      await until('the worker uses its new slots', async () => first.running() >= RAISED_SLOTS);
      if (await setSlots(1)) this.#world.coverage.add('typed', 'slot-changes');
    }
    workers.isHolding = false;
    // These race with their expiry, while the workers change.
    await this.#enqueue([RESIZE, ENCODE].map((type) => ({ type, ...EXPIRY })));
    await pause(400);
    const successors = [[ENCODE, ''], [RESIZE]].map((types) => workers.start(types, 2));
    await first.close();
    await this.#drain();
    await Promise.all(successors.map((worker) => worker.close()));
    await this.#readOutcomes();
  }

  async #hasTypedKeys(): Promise<boolean> {
    return (await this.#api.read<{ feature_level: number }>('/v1/cluster')).feature_level >= levelOf('typed-keys');
  }

  /** Each type's run must do its work, although the runs share a key and one type is paused and another purged. */
  async #shareKeys(): Promise<void> {
    const [job, key] = [`/v1/jobs/${TYPED_JOB}`, `customer-${this.#history.items.length}`];
    await this.#api.send(`POST ${job}/pause?type=${ENCODE}`);
    for (const [type, mode] of [
      [ENCODE, 'keep'],
      [undefined, 'replace'],
      [RESIZE, 'update'],
    ] as const)
      await this.#enqueue([{ type, key, on_same_key: mode }]);
    await this.#api.send(`POST /v1/queues/${TYPED_JOB}/purge?type=unused`);
    await this.#api.require(`POST ${job}/resume?type=${ENCODE}`);
    this.#world.coverage.add('typed', 'shared-keys');
  }

  async #enqueue(orders: readonly Order[], hasFollowUp = false): Promise<readonly TypedItem[]> {
    const drafts = orders.map((order) => this.#draft(order));
    const items = drafts.map(({ item }) => item);
    const tags = items.map(({ tag }) => tag);
    const followUp = hasFollowUp ? this.#draft({ type: orders[0]?.type }, tags) : undefined;
    const then = followUp && { job: TYPED_JOB, ...followUp.run, only_if: 'succeeded' };
    const answer = await this.#send({ runs: drafts.map(({ run }) => run), then });
    const { batch, runs } = answer.body ?? {};
    for (const [index, item] of items.entries()) {
      item.run = runs?.[index]?.id;
      item.answeredMs = performance.now();
      // A run's own problem is certain only if no earlier copy of the request went unanswered.
      item.outcome = item.run !== undefined ? 'accepted' : answer.outcome === 'refused' ? 'refused' : 'unknown';
    }
    if (followUp !== undefined && answer.outcome === 'refused') followUp.item.outcome = 'refused';
    if (followUp !== undefined && batch !== undefined) this.#followUps.set(batch, followUp.item);
    return items;
  }

  #draft({ failure, bytes = 30, ...options }: Order, after?: readonly string[]): { item: TypedItem; run: object } {
    const tag = `${TYPED_JOB}#${this.#history.items.length}`;
    const text = textOf(tag, { fill: 'noise', bytes, isEscaped: false });
    const item: TypedItem = {
      ...{ tag, type: options.type, payload: fingerprint(text), outcome: 'unknown', answeredMs: 0 },
      ...{ hasOwnRetry: 'retry' in options, hasExpiry: 'start_within' in options, ...(after && { after }) },
      ...('expires_in' in options && { hasExpiresIn: true }),
    };
    this.#history.items.push(item);
    return { item, run: { payload: { text, failure }, ...options } };
  }

  async #send(body: object): Promise<Answer> {
    const response = await this.#api.send<Required<Answer>['body']>(`POST /v1/jobs/${TYPED_JOB}/runs`, body);
    // The status is 202 even if every run is refused.
    const hasNoRun = response.body.runs?.every(({ id }) => id === undefined);
    const refusal = response.isCertain ? 'refused' : 'unknown';
    return { outcome: hasNoRun ? refusal : response.outcome, body: response.body };
  }

  /** Waits until all work has succeeded. It skips long retry delays, and retries kept failures. */
  async #drain(): Promise<void> {
    const { attempts, delays, keptFailures } = this.#history;
    const active = `job=${TYPED_JOB}&phase=active`;
    await until('the typed runs have drained', async () => {
      const { items } = await this.#api.read<{ items: ListedRun[] }>(`/v1/runs/find?${active}`);
      for (const { id, next_try_at: next = '' } of items) {
        if (!(Date.parse(next) > Date.now() + DELAY_TOLERANCE_MS)) continue;
        const last = (await this.#api.read<WholeRun>(`/v1/runs/${id}`)).executions.at(-1);
        // The recorded times of an attempt come from its server's clock, which a fault may have set wrong.
        const seen = attempts.find(({ run, attempt }) => run === id && attempt === last?.attempt);
        if (seen !== undefined) {
          const delayMs = Math.round(Date.parse(next) - performance.timeOrigin - seen.startMs);
          delays.push({ run: id, attempt: seen.attempt, isExact: last?.reason === 'exact', delayMs });
        }
        await this.#api.send(`POST /v1/runs/${id}/now`);
      }
      const { count } = await this.#api.read<{ count: number }>(`/v1/runs/count?${active}`);
      if (count > 0) return `(${count} active after ${attempts.length} attempts)`;
      const failures = await this.#api.read<KeptFailures>(`/v1/queues/${TYPED_JOB}/failures`);
      keptFailures.push(...failures.items.map(({ run }) => run));
      if (failures.count > 0) await this.#api.send(`POST /v1/queues/${TYPED_JOB}/failures/retry?all=true`);
      return failures.count === 0 || `(${failures.count} failed)`;
    });
  }

  async #readOutcomes(): Promise<void> {
    const { items, attempts, runs } = this.#history;
    for (const [batch, item] of this.#followUps) {
      const { follow_up: followUp } = await this.#api.read<{ follow_up?: { run: string | null; skipped?: boolean } }>(
        `/v1/batches/${batch}`,
      );
      item.run = followUp?.run ?? undefined;
      item.outcome = item.run === undefined ? 'refused' : 'accepted';
      item.isSkipped = followUp?.skipped === true;
    }
    this.#followUps.clear();
    for (const { run } of [...items, ...attempts])
      if (run !== undefined) runs[run] ??= await this.#api.read<WholeRun>(`/v1/runs/${run}`);
  }
}
