/** Releases that need an approval to deploy. The deployment forbids overlaps, and appends each attempt to a file. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { WholeWorkflowRun } from '../../../src/api/workflows/schemas.ts';
import { type ApprovalRequest, checkApprovals, type Decision } from '../checks/check-approvals.ts';
import type { Finding } from '../checks/ledger.ts';
import { until } from '../cluster/wait.ts';
import { Api } from './api.ts';
import { Coverage } from './coverage.ts';
import { SHELL_TAGS } from './jobs.ts';
import type { World } from './team.ts';

/** The second approval usually finds the job busy with the first. */
const ROUND = ['approved', 'approved', 'rejected'] as const;
const PAUSE_MS = 2_000;

export class ApprovalLoad {
  readonly #world: World;
  readonly #api: Api;
  readonly #file: string;
  readonly #requests: ApprovalRequest[] = [];

  constructor(world: World) {
    this.#world = world;
    // These requests must not count as coverage for the teams' steps.
    this.#api = new Api({ ...world.admin.options, coverage: new Coverage() });
    this.#file = join(world.directory, 'deployments.txt');
  }

  async put(): Promise<void> {
    const shell = { tags: SHELL_TAGS, targets: 1 };
    const command = `echo "$CARILLON_WORKFLOW_RUN" >>'${this.#file}' && sleep 0.5`;
    await writeFile(this.#file, '');
    await this.#api.require('PUT /v1/jobs/release', {
      ...shell,
      name: 'release',
      schedule: '@manually',
      command: 'true',
    });
    await this.#api.require('PUT /v1/jobs/deploy', {
      ...shell,
      name: 'deploy',
      after: ['release'],
      approve_within: '24h',
      concurrency: 'forbid',
      command,
    });
  }

  /** Completes at least one round. */
  async run(shouldStop: () => boolean): Promise<void> {
    for (await this.#round(); !shouldStop(); await this.#round()) await pause(PAUSE_MS);
  }

  /** Call this before any restore, because a restored cluster appends to the same file. */
  async check(): Promise<readonly Finding[]> {
    const deliveries = await this.#deliveries();
    this.#world.coverage.add('checked', 'approved-runs', deliveries.length);
    await writeFile(join(this.#world.directory, 'approvals.json'), JSON.stringify(this.#requests, null, 1));
    return [...checkApprovals(this.#requests, deliveries)];
  }

  async #round(): Promise<void> {
    const started: [ApprovalRequest, Decision['as']][] = [];
    for (const as of ROUND) {
      const { outcome, body } = await this.#api.send<{ run: { workflow: string } }>(
        'POST /v1/jobs/release/run?wait=false',
      );
      if (outcome === 'accepted') started.push([{ workflow: body.run.workflow, decisions: [] }, as]);
    }
    this.#requests.push(...started.map(([request]) => request));
    await until('the releases have finished', async () => {
      const states: string[] = [];
      for (const [request, as] of started) states.push(await this.#advance(request, as));
      return states.every((state) => state === 'finished') || `(${states.join(', ')})`;
    });
  }

  async #advance(request: ApprovalRequest, as: Decision['as']): Promise<string> {
    const path = `/v1/workflows/${request.workflow}`;
    const { steps, state, finished_at: finished } = await this.#api.read<WholeWorkflowRun>(path);
    const step = steps.find(({ job }) => job === 'deploy');
    request.step = step;
    if (step?.awaits_approval) {
      const hadRun = (await this.#deliveries()).includes(request.workflow);
      const { outcome, text } = await this.#api.send(`POST ${path}/mark?step=deploy&as=${as}`);
      request.decisions.push({ as, outcome, hadRun });
      if (text.includes('stays open')) this.#world.coverage.add('checked', 'busy-approvals');
    }
    return finished === null ? state : 'finished';
  }

  async #deliveries(): Promise<readonly string[]> {
    return (await readFile(this.#file, 'utf8')).split('\n').slice(0, -1);
  }
}
