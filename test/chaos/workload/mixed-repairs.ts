/** Requests and scheduled times that fail, and then get several repairs, at once or in turn. Successes go to a file. */
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Attention } from '../../../src/api/problems/schemas.ts';
import type { Random } from '../../../src/base/random.ts';
import { chance } from '../../sim/draw.ts';
import { checkRepairs, type RepairedUnit } from '../checks/check-repairs.ts';
import type { Finding } from '../checks/ledger.ts';
import { until } from '../cluster/wait.ts';
import { shuffle } from '../faults/plan.ts';
import { Api, type Response, untilAccepted } from './api.ts';
import { Coverage } from './coverage.ts';
import { SHELL_TAGS } from './jobs.ts';
import type { World } from './team.ts';

type Request = readonly [route: string, body?: unknown, requestId?: string];

interface ShownRun {
  readonly state: string;
  readonly finished_at: string | null;
  readonly retried_as?: string;
  readonly repair?: { readonly state: string; readonly run?: string };
}

/** How each job's command finds the name of its unit, which is a date. */
const JOBS = { invoice: '$(tr -cd 0-9-)', statement: '$(echo "$CARILLON_SCHEDULED_AT" | cut -c1-10)' } as const;
const PAUSE_MS = 2_000;

export class RepairLoad {
  readonly #world: World;
  readonly #api: Api;
  readonly #random: Random;
  readonly #folder: string;
  readonly #units: RepairedUnit[] = [];

  constructor(world: World, random: Random) {
    this.#world = world;
    // These requests must not count as coverage for the teams' steps.
    this.#api = new Api({ ...world.admin.options, coverage: new Coverage() });
    this.#random = random;
    this.#folder = join(world.directory, 'repairs');
  }

  async put(): Promise<void> {
    await mkdir(this.#folder);
    for (const [name, unit] of Object.entries(JOBS)) {
      const command = `file='${this.#folder}'/${unit}; test -e "$file" && echo "$CARILLON_RUN" >>"$file"`;
      await this.#api.require(`PUT /v1/jobs/${name}`, {
        name,
        schedule: '@manually',
        tags: SHELL_TAGS,
        targets: 1,
        command,
      });
    }
  }

  /** Completes at least one round. */
  async run(shouldStop: () => boolean): Promise<void> {
    for (await this.#round(); !shouldStop(); await this.#round()) await pause(PAUSE_MS);
  }

  async check(): Promise<readonly Finding[]> {
    this.#world.coverage.add('checked', 'repaired-units', this.#units.length);
    await writeFile(join(this.#world.directory, 'repairs.json'), JSON.stringify(this.#units, null, 1));
    return [...checkRepairs(this.#units)];
  }

  async #round(): Promise<void> {
    for (const job of Object.keys(JOBS)) this.#units.push(await this.#failAndRepair(job));
  }

  async #failAndRepair(job: string): Promise<RepairedUnit> {
    const time = new Date(Date.UTC(2020, 0, 1 + this.#units.length, 12)).toISOString();
    const name = time.slice(0, 10);
    const route = `POST /v1/jobs/${job}/run?wait=false`;
    const body = job === 'invoice' ? { payload: name } : { scheduled_at: time };
    const { id, requestId } = await this.#start(route, body, name);
    await this.#finished(id);
    await writeFile(join(this.#folder, name), '');

    const byId: Request = [`POST /v1/runs/${id}/retry`];
    const retries: Request[] = [
      byId,
      [`POST /v1/runs/retry?job=${job}`],
      [`POST /v1/queues/${job}/failures/retry?all=true`],
    ];
    const others: Request[] =
      job === 'invoice'
        ? [[`${route}&again=${id}`, body, requestId]]
        : [
            [`${route}&missing=true`, body],
            [`POST /v1/jobs/${job}/backfills`, { times: [time], missing: true }],
          ];
    const requests = shuffle(this.#random, [...retries, ...others]);
    const sent: Promise<Response>[] = [];
    for (const request of requests) {
      sent.push(this.#api.send(...request));
      if (chance(this.#random, 0.5)) await Promise.all(sent);
    }
    const repairs = (await Promise.all(sent)).map(({ status, warning = '' }, index) => ({
      request: `${requests[index]?.[0]}: ${status} ${warning}`,
      hasWarned: requests[index] === byId && warning.includes('already'),
    }));
    await this.#repairWhileOwed(job, id);

    const successes: string[] = [];
    for (const run of (await readFile(join(this.#folder, name), 'utf8')).split('\n').slice(0, -1))
      if ((await this.#finished(run)).state === 'succeeded') successes.push(run);
    const { items } = await this.#api.read<Attention>(`/v1/attention?job=${job}`);
    return { name: `${job} ${name}`, repairs, successes, problems: items.map(({ kind }) => kind) };
  }

  /** A manual run is refused while faults leave it no node, and its request ID then keeps that answer. */
  async #start(route: string, body: unknown, name: string): Promise<{ id: string; requestId: string }> {
    let refusals = 0;
    const accepted = await untilAccepted(route, async () => {
      const response = await this.#api.send<{ run: { id: string } }>(route, body, `${name}.${refusals}`);
      if (response.status !== 404) return response;
      refusals += 1;
      return { ...response, outcome: 'unknown' as const };
    });
    return { id: accepted.body.run.id, requestId: `${name}.${refusals}` };
  }

  /** A fault can refuse the repairs, or lose their runs. */
  async #repairWhileOwed(job: string, first: string): Promise<void> {
    let id = first;
    await until(`run ${first} is repaired`, async () => {
      const backfills = await this.#api.read<{ items: unknown[] }>(`/v1/backfills?job=${job}&active=true`);
      const { count } = await this.#api.read<{ count: number }>(`/v1/runs/count?job=${job}&phase=active`);
      if (backfills.items.length + count > 0) return '(in progress)';
      const { state, repair, retried_as: retry } = await this.#finished(id);
      if (state === 'succeeded' || repair?.state === 'done' || repair?.state === 'dismissed') return true;
      const next = repair?.run ?? retry;
      if (next === undefined) await this.#api.send(`POST /v1/runs/retry?job=${job}`);
      id = next ?? id;
      return `(${id} is owed)`;
    });
  }

  async #finished(id: string): Promise<ShownRun> {
    let run: ShownRun | undefined;
    await until(`run ${id} has finished`, async () => {
      run = await this.#api.read<ShownRun>(`/v1/runs/${id}?wait=3s`);
      return run.finished_at !== null;
    });
    return run as ShownRun;
  }
}
