/** Steps that start and repair workflow runs and backfills. */
import { chance, pick } from '../../../sim/draw.ts';
import type { Target } from '../../checks/ledger.ts';
import { draft, settle, submit } from '../submit.ts';
import type { Team } from '../team.ts';
import { drawSizes } from './producers.ts';
import { untilFinished } from './repairs.ts';
import { type Step, type Steps, times } from './step.ts';

export const WORKFLOW_STEPS: Steps = {
  workflows: {
    async run(team) {
      for (let count = 0; count < 4; count += 1) await start(team, 0);
    },
  },
  'workflow-retry': {
    operations: ['workflow-retry'],
    run: onFailed((run, job) => [`POST /v1/workflows/${run}/retry`, { effect: 'retry', job, run }]),
  },
  'workflow-retry-many': {
    operations: ['workflow-retry-many'],
    run: onFailed((_run, job) => [`POST /v1/jobs/${job}/workflows/retry?date=2020-01-01..`, { effect: 'retry', job }]),
  },
  'workflow-mark': {
    operations: ['workflow-mark'],
    run: onFailed((run, job) => [
      `POST /v1/workflows/${run}/mark?step=${job}&as=skipped`,
      { effect: 'discard', job, run },
    ]),
  },
  'workflow-cancel': {
    operations: ['workflow-cancel'],
    async run(team) {
      const run = await start(team, 0);
      if (run !== undefined)
        await team.write(`POST /v1/workflows/${run}/cancel`, [{ effect: 'cancel', job: team.job('root'), run }]);
    },
  },
  backfill: {
    operations: ['backfill-start', 'backfill-cancel', 'backfill-resume'],
    routes: ['backfill'],
    async run(team) {
      const job = team.job('nightly');
      for (const actions of [[], ['cancel'], ['cancel', 'resume']]) {
        const key = `backfill-${team.nextSerial()}`;
        const past = times(3, () => new Date(Date.UTC(2024, 0, 1, 0, team.nextSerial())).toISOString());
        const order = { payload: { fill: 'x', bytes: 0, isEscaped: false }, options: { key } };
        const drafts = past.map((time) => draft(team, 'nightly', 'backfill', { ...order, tag: `${job}@${time}` }));
        const request = { times: past, parallel: pick(team.random, [1, 2]) };
        const { outcome, body, text } = await team.send<{ id: string }>(
          team.options.runner,
          `POST /v1/jobs/${job}/backfills`,
          [],
          request,
        );
        for (const { item } of drafts) settle(item, outcome, undefined, text.slice(0, 200));
        for (const action of outcome === 'accepted' ? actions : [])
          await team.write(
            `POST /v1/backfills/${body.id}/${action}`,
            action === 'cancel' ? [{ effect: 'cancel', job, key }] : [],
          );
      }
    },
  },
};

/** The input travels either in `inputs` or in the payload. */
async function start(team: Team, failures: number): Promise<string | undefined> {
  const region = pick(team.random, ['us', 'asia']);
  const options = chance(team.random, 0.4) ? { inputs: { region } } : {};
  const route = pick(team.random, ['run', 'enqueue', 'nats-run'] as const);
  const [item] = await submit(team, 'root', route, [{ ...drawSizes(team, 0.6), failures, region, options }]);
  return item?.run;
}

function onFailed(repair: (run: string, job: string) => readonly [string, Target]): Step['run'] {
  return async (team) => {
    const run = await start(team, 1);
    if (run === undefined) return;
    await untilFinished(team, run);
    const [route, target] = repair(run, team.job('root'));
    await team.write(route, [target]);
  };
}
