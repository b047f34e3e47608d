/** An application and an operator who act at random on one queue, and the ledger of what each was told. */
import assert from 'node:assert/strict';
import type { Random } from '../../../src/base/random.ts';
import { at } from '../../api/http-transport.ts';
import { pick } from '../../helpers/seed.ts';
import { printed, QUEUE, type UndoCluster } from './undo-cluster.ts';

/** An accepted run. Its payloads are `work-<number>v<version>`. */
interface Work {
  readonly id: string;
  readonly name: string;
  version: number;
  /** How often it had started when a cancellation was confirmed. */
  startsAtCancel?: number;
  /** A restore has warned that it may return this run wrongly. */
  isUncertain?: boolean;
}

type Step = () => Promise<unknown>;

export class UndoStory {
  readonly log: string[] = [];
  readonly #cluster: UndoCluster;
  readonly #random: Random;
  readonly #accepted: Work[] = [];
  readonly #updatable: { readonly work: Work; readonly key: string }[] = [];
  readonly #requests: { readonly key: string; readonly runs: readonly object[]; readonly ids: unknown[] }[] = [];
  /** Commands that were printed, or that the manual gives. Each can be run any number of times, at any time. */
  readonly #waysBack: string[] = [];
  /** One command for each deletion and purge, which must return all that it removed. */
  readonly #losses: string[] = [];
  readonly #filed = new Map<string, readonly Work[]>();
  #serial = 0;

  constructor(cluster: UndoCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
  }

  async step(): Promise<void> {
    const cluster = this.#cluster;
    const steps: Record<string, readonly [weight: number, Step]> = {
      enqueue: [5, () => this.#enqueue()],
      resend: [2, () => this.#resend()],
      update: [2, () => this.#update()],
      cancel: [2, () => this.#cancel()],
      delete: [2, () => this.#delete()],
      purge: [2, () => this.#purge()],
      undo: [
        6,
        () => (this.#waysBack.length > 0 ? this.#undo(pick(this.#random, this.#waysBack.slice(-5))) : this.#enqueue()),
      ],
      'old undo': [
        2,
        () => (this.#waysBack.length > 0 ? this.#undo(pick(this.#random, this.#waysBack)) : this.#enqueue()),
      ],
      mark: [
        1,
        async () => this.#waysBack.push(`restore ${cluster.archived.folder} --job mail --merge --as-of ${cluster.now}`),
      ],
      backup: [1, () => this.#backUp()],
      pause: [2, () => cluster.call('POST', 'jobs/mail/pause?hold=true')],
      resume: [2, () => cluster.call('POST', 'jobs/mail/resume')],
      wait: [1, () => cluster.archived.cluster.runFor(3_000)],
      failover: [1, () => cluster.failOver()],
      restart: [1, () => cluster.restart()],
    };
    const name = pick(
      this.#random,
      Object.entries(steps).flatMap(([one, [weight]]) => Array<string>(weight).fill(one)),
    );
    this.log.push(name);
    await steps[name]?.[1]();
  }

  /** Undoes every loss, runs all that is left, and returns the entries of the ledger that do not balance. */
  async balance(): Promise<string[]> {
    const cluster = this.#cluster;
    let isComplete = true;
    for (const command of this.#losses.toReversed()) isComplete = (await this.#undo(command)) && isComplete;
    await cluster.call('PUT', 'queues/mail', QUEUE);
    cluster.runMs = 10;
    const started = await cluster.drain();
    const reported = (await cluster.runs('missed,failed')).map(({ payload_preview: payload }) => payload ?? '');
    return this.#accepted.flatMap(({ name, version, startsAtCancel, isUncertain }) => {
      const starts = started.filter((payload) => payload.startsWith(`${name}v`));
      const isReported = reported.some((payload) => payload.includes(`${name}v`));
      if (isComplete && starts.length === 0 && !isReported && startsAtCancel === undefined) return `${name} is lost`;
      if (isUncertain) return [];
      if (starts.length > 1) return `${name} ran ${starts.length} times`;
      if (starts.length > (startsAtCancel ?? 1)) return `${name} ran after it was cancelled`;
      return starts.every((payload) => payload === `${name}v${version}`) ? [] : `${name} ran as ${starts}`;
    });
  }

  /** The application creates its queue before each request. */
  async #send(runs: readonly object[], key: string): Promise<readonly unknown[]> {
    await this.#cluster.call('PUT', 'queues/mail', QUEUE);
    const { json, text } = await this.#cluster.call('POST', 'jobs/mail/runs', { runs }, { 'idempotency-key': key });
    this.log.push(`  ${JSON.stringify(runs)} ${text}`);
    return runs.map((_run, position) => at(json, `runs.${position}`));
  }

  async #enqueue(): Promise<void> {
    const random = this.#random;
    const runs = [1, 2].map(() => {
      const name = `work-${++this.#serial}`;
      const options = pick(random, [{}, { concurrency_key: 'ann' }, { delay: '72h' }, { delay: '72h', key: name }]);
      return { payload: `${name}v0`, ...options };
    });
    this.#cluster.runMs = pick(random, [10, 2_000]);
    const key = `request-${this.#serial}`;
    const ids = (await this.#send(runs, key)).map((outcome) => at(outcome, 'id'));
    this.#requests.push({ key, runs, ids });
    for (const [position, run] of runs.entries()) {
      const work = { id: String(ids[position] ?? assert.fail()), name: run.payload.slice(0, -2), version: 0 };
      this.#accepted.push(work);
      if ('key' in run) this.#updatable.push({ work, key: work.name });
    }
  }

  /** The response confirms a run only while its job exists. */
  async #resend(): Promise<void> {
    if (this.#requests.length === 0) return;
    const { key, runs, ids } = pick(this.#random, this.#requests);
    const outcomes = await this.#send(runs, key);
    const uid = at((await this.#cluster.call('GET', 'jobs/mail?consistent=true')).json, 'uid');
    const confirmed = ids.map((id) => (String(id).startsWith(`${uid}-`) ? id : undefined));
    assert.deepEqual(
      outcomes.map((outcome) => at(outcome, 'id')),
      confirmed,
    );
  }

  async #update(): Promise<void> {
    if (this.#updatable.length === 0) return;
    const chosen = pick(this.#random, this.#updatable);
    const { work, key } = chosen;
    const { json } = await this.#cluster.call('GET', `runs?job=mail&phase=delayed&key=${key}&consistent=true`);
    // The request would create another run.
    if (at(json, 'items.0') === undefined) return;
    work.version += 1;
    const run = { payload: `${work.name}v${work.version}`, delay: '72h', key, on_same_key: 'update' };
    assert.equal(at(await this.#send([run], `update-${++this.#serial}`), '0.repeated'), true);
  }

  async #cancel(): Promise<void> {
    if (this.#accepted.length === 0) return;
    const work = pick(this.#random, this.#accepted);
    const { status, json } = await this.#cluster.call('POST', `runs/${work.id}/stop`);
    this.log.push(`  ${work.name}: ${status} ${at(json, 'run.state')}`);
    if (at(json, 'run.state') === 'cancelled')
      work.startsAtCancel ??= this.#cluster.started.filter((payload) => payload.startsWith(`${work.name}v`)).length;
  }

  async #delete(): Promise<void> {
    const { code, text } = await this.#cluster.attempt('job delete mail');
    if (code !== 0) return;
    const undo = printed(text, 'restore');
    const deletedAt = at((await this.#cluster.call('GET', 'jobs/mail/versions?consistent=true')).json, '0.deleted_at');
    this.#waysBack.push(printed(text, 'job restore-version'), undo, undo.replace('--merge', '--replace'), undo);
    this.#losses.push(`${undo} --as-of ${deletedAt}`);
  }

  async #purge(): Promise<void> {
    const { text } = await this.#cluster.attempt(`queue purge mail${pick(this.#random, ['', '', ' --only delayed'])}`);
    this.log.push(`  ${text.split('\n')[0]}`);
    if (!text.includes('to undo')) return;
    this.#waysBack.push(printed(text, 'run retry'), printed(text, 'restore'));
    this.#losses.push(`${printed(text, 'restore')} --merge`);
  }

  async #backUp(): Promise<void> {
    const file = await this.#cluster.backUp();
    this.#filed.set(file, [...this.#accepted]);
    const flags = pick(this.#random, ['--job mail --merge', '--all-jobs --merge', '--jobs-only']);
    this.#waysBack.push(`restore ${file} ${flags}`);
  }

  /** Follows any hint to an earlier deletion too. Returns false if the job has reached its limit of restores. */
  async #undo(command: string): Promise<boolean> {
    const { code, text } = await this.#cluster.attempt(command);
    this.log.push(`  ${command}: ${code}\n${text.replaceAll(/^(?=.)/gm, '    ')}`);
    assert.ok(code === 0 || code === 125, text);
    // A file does not show what has happened to its delayed runs since.
    if (/may start even if they were cancelled/.test(text))
      for (const work of this.#filed.get(command.split(' ')[1] ?? '') ?? []) work.isUncertain = true;
    const earlier = /also deleted at (\S+): pass/.exec(text)?.[1];
    if (earlier !== undefined) this.#waysBack.push(`${command.replace(/ --as-of \S+/, '')} --as-of ${earlier}`);
    return !/which is the limit/.test(text);
  }
}
