/** Repairs an incident at random. The oracle only counts each unit's successful runs, and the warnings that callers got. */
import assert from 'node:assert/strict';
import type { RetriedWorkflow } from '../../../src/api/workflows/schemas.ts';
import { pick } from '../../helpers/seed.ts';
import { chance, streamFor } from '../../sim/draw.ts';
import { at, type Reply } from '../http-transport.ts';
import { Incident, type Subject, UNITS } from './incident.ts';
import { ALL_MISSES, drawRepair, type Repair } from './repair-draws.ts';

interface Listed {
  readonly id: string;
  readonly repair?: { readonly state: string; readonly run?: string };
}

const RATES = { failover: 0.1, restore: 0.1 };
const STEPS_MAX = 12;
const REPEAT_WARNING = /already|twice/;

export async function checkRepairs(subject: Subject, seed: number, servers = 3): Promise<void> {
  const incident = new Incident(subject, streamFor(seed, 1), servers);
  try {
    await incident.begin();
    const sequence = new RepairSequence(incident);
    for (let step = 0; step <= seed % STEPS_MAX; step += 1) await sequence.step();
    await sequence.finish();
  } catch (cause) {
    const runs = incident.runs().map(({ id, job, unit, end }) => `${id} ${job} ${unit} ${end}`);
    throw new Error([`${subject}, seed ${seed}: ${cause}`, ...incident.log, ...runs].join('\n'), { cause });
  }
}

class RepairSequence {
  readonly #incident: Incident;
  /** A unit occurs once for each warning. */
  readonly #warned: string[] = [];
  readonly #dismissed = new Set<string>();
  readonly #stopped = new Set<string>();
  readonly #backfills = new Map<string, Repair>();

  constructor(incident: Incident) {
    this.#incident = incident;
    incident.failureRate = pick(incident.random, [0, 0.3, 0.7]);
  }

  async step(): Promise<void> {
    const incident = this.#incident;
    const { random } = incident;
    const repairs = Array.from({ length: pick(random, [1, 1, 2, 3]) }, () => drawRepair(incident, this.#backfills));
    for (const [index, reply] of (await incident.send(repairs)).entries())
      this.#record(repairs[index] as Repair, reply);
    if (chance(random, RATES.failover)) await incident.failOver();
    else if (chance(random, RATES.restore)) await incident.restore();
    await incident.cluster.runFor(pick(random, [0, 0, 100, 1_500]));
    await this.#check();
  }

  /** Ends the failures, and repairs only what is shown as owed. That must be all that is left. */
  async finish(): Promise<void> {
    const incident = this.#incident;
    incident.failureRate = 0;
    incident.log.push('the failures end');
    await incident.untilIdle();
    await this.#backfillMisses();
    for (const { id } of await this.#check()) {
      const [reply] = await incident.send([{ method: 'GET', url: `/v1/runs/${id}?consistent=true` }]);
      const { repair } = (reply as Reply).json as Listed;
      if (repair?.state !== 'owed') continue;
      await incident.send([{ method: 'POST', url: `/v1/runs/${repair.run ?? id}/retry` }]);
      await incident.untilIdle();
    }
    await this.#finishWorkflow();
    await this.#check();
    const forgotten = UNITS.filter((unit) => this.#isForgotten(unit));
    for (const unit of UNITS.filter(
      (one) => !this.#dismissed.has(one) && !forgotten.includes(one) && !this.#hasExpiredCancellation(one),
    ))
      for (const job of incident.jobs)
        assert.ok(this.#successes(job, unit) > 0, `${job} ${unit} is owed, but no list shows it`);
    const problems = await incident.items<{ job: string; kind: string }>('/v1/attention?limit=10');
    assert.ok(
      problems.length === 0 || forgotten.length > 0,
      `nothing is owed, but ${problems.map(({ job, kind }) => `${job} has ${kind}`)}`,
    );
    incident.cluster.replica.check();
  }

  /** A workflow run needs attention while its repair is cancelled halfway. The bulk retry points to that repair. */
  async #finishWorkflow(): Promise<void> {
    const incident = this.#incident;
    const problems = await incident.items<{ kind: string; workflow?: string }>('/v1/attention?limit=10');
    const failed = problems.find(({ kind }) => kind === 'failed-workflow')?.workflow;
    if (failed === undefined) return;
    const preview = await incident.ok('POST', '/v1/jobs/bill/workflows/retry?date=2000-01-01..&preview=true');
    const item = (at(preview, 'items') as RetriedWorkflow[]).find(({ id }) => id === failed);
    const id = item?.superseded_by ?? failed;
    const unit = incident.runs().find(({ workflow }) => workflow === id)?.unit ?? '';
    // If no step is left to run, a retry would only hide a false alarm.
    if (this.#successes('send', unit) >= this.#successes('bill', unit)) return;
    const repair = { method: 'POST', url: `/v1/workflows/${id}/retry`, mayRepeat: [unit] };
    for (const reply of await incident.send([repair])) this.#record(repair, reply);
    await incident.untilIdle();
  }

  async #backfillMisses(): Promise<void> {
    const incident = this.#incident;
    if (incident.subject === 'schedule') await incident.ok('POST', `/v1/queues/bill/schedules/backfill?${ALL_MISSES}`);
    const missed = await incident.ok('GET', `/v1/jobs/bill/missed?times=10&consistent=true&${ALL_MISSES}`);
    for (const { times } of missed as { times: string[] }[])
      if (times.length > 0) await incident.ok('POST', '/v1/jobs/bill/backfills', { times, missing: true });
    await incident.untilIdle();
  }

  #record(repair: Repair, { status, headers, json }: Reply): void {
    if (status >= 300) return;
    const { url, mayRepeat = [], ifOwed = [], dismisses = [], stops = [] } = repair;
    const warning = String(headers['carillon-warning']);
    const dropped = this.#incident.runs().filter((run) => this.#incident.isDropped(run));
    if (REPEAT_WARNING.test(warning)) this.#warned.push(...mayRepeat);
    if (/no longer kept/.test(warning))
      this.#warned.push(...ifOwed.filter((unit) => dropped.some((run) => run.unit === unit)));
    for (const unit of dismisses) this.#dismissed.add(unit);
    for (const id of stops) this.#stopped.add(id);
    if (url.endsWith('/backfills')) this.#backfills.set(String(at(json, 'id')), repair);
  }

  /** Returns the unsuccessful runs that are listed. */
  async #check(): Promise<readonly Listed[]> {
    const incident = this.#incident;
    const listed = await incident.items<Listed>('/v1/runs?limit=500&state=failed,missed,cancelled');
    for (const { id, job, unit } of incident.runs()) {
      const [successes, warnings] = [this.#successes(job, unit), this.#warned.filter((one) => one === unit).length];
      assert.ok(successes <= 1 + warnings, `${job} ${unit} succeeded ${successes} times, with ${warnings} warnings`);
      const isShownDone = listed.find((run) => run.id === id)?.repair?.state === 'done';
      assert.ok(successes > 0 || !isShownDone, `${job} ${unit} is owed, but ${id} is shown as done`);
    }
    return listed;
  }

  /** The failures of a job's own schedule are kept only as long as its `keep_runs` says. */
  #isForgotten(unit: string): boolean {
    const incident = this.#incident;
    const last = incident.runs().findLast((run) => run.job === 'bill' && run.unit === unit && run.end !== 'cancelled');
    const isScheduled = incident.subject === 'job' || incident.subject === 'workflow';
    return isScheduled && last !== undefined && last.end !== 'succeeded' && incident.isDropped(last);
  }

  /** A cancelled repair is no kept failure, so `keep_runs` applies to it too. */
  #hasExpiredCancellation(unit: string): boolean {
    const last = this.#incident.runs().findLast((run) => run.unit === unit);
    return last !== undefined && this.#stopped.has(last.id) && this.#incident.isDropped(last);
  }

  #successes(job: string, unit: string): number {
    return this.#incident.runs().filter((run) => run.job === job && run.unit === unit && run.end === 'succeeded')
      .length;
  }
}
