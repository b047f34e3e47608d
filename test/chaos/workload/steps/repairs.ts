/** Steps that cancel, start, retry, discard and delete runs. Each creates the run that it refers to. */

import { levelOf } from '../../../../src/base/features.ts';
import type { BulkAction } from '../../../../src/scheduler/state/model/bulk-action.ts';
import { pick } from '../../../sim/draw.ts';
import type { Target } from '../../checks/ledger.ts';
import { until } from '../../cluster/wait.ts';
import { type JobRole, QUEUES } from '../jobs.ts';
import { LONG_DELAY } from '../resources.ts';
import { type Order, submit } from '../submit.ts';
import type { Team } from '../team.ts';
import { drawSizes } from './producers.ts';
import type { Step, Steps } from './step.ts';

type Subject = Required<Omit<Target, 'effect'>>;
type Action = (team: Team, subject: Subject) => Promise<unknown>;

export const REPAIR_STEPS: Steps = {
  cancel: {
    operations: ['run-stop'],
    run: onDelayed((team, { job, run }) => team.write(`POST /v1/runs/${run}/stop`, [{ effect: 'cancel', job, run }])),
  },
  'cancel-by-cli': {
    commands: ['run-cancel'],
    run: onDelayed((team, { job, key }) =>
      team.command(['run', 'cancel', '--key', key], [{ effect: 'cancel', job, key }]),
    ),
  },
  'run-now': {
    operations: ['run-now'],
    run: onDelayed((team, { job, run }) => team.write(`POST /v1/runs/${run}/now`, [{ effect: 'promote', job, run }])),
  },
  'run-now-by-key': {
    operations: ['queue-run-now'],
    run: onDelayed((team, { job, key }) =>
      team.write(`POST /v1/queues/${job}/run-now?key=${key}`, [{ effect: 'promote', job, key }]),
    ),
  },
  retry: {
    operations: ['run-retry'],
    run: onFailed((team, { job, run }) => team.write(`POST /v1/runs/${run}/retry`, [{ effect: 'retry', job, run }])),
  },
  'retry-by-key': {
    operations: ['queue-retry'],
    run: onFailed((team, { job, key }) =>
      team.write(`POST /v1/queues/${job}/failures/retry?key=${key}`, [{ effect: 'retry', job, key }]),
    ),
  },
  'retry-by-job': {
    operations: ['run-again'],
    run: onFailed((team, { job }) => team.write(`POST /v1/runs/again?job=${job}`, [{ effect: 'retry', job }])),
  },
  'retry-by-cli': {
    commands: ['run-retry'],
    run: onFailed((team, { job }) =>
      team.command(['run', 'retry', '--job', job, '--since', '1h'], [{ effect: 'retry', job }]),
    ),
  },
  discard: {
    operations: ['queue-discard'],
    run: onFailed(async (team, { job, run }) => {
      await team.write(`POST /v1/jobs/${job}/take?kind=unretried-failures`, []);
      return team.write(`POST /v1/queues/${job}/failures/discard?run=${run}`, [{ effect: 'discard', job, run }]);
    }),
  },
  'cancel-by-selector': {
    operations: ['runs-cancel'],
    run: onDelayed(bySelector('cancel', 'cancel', '&due_since=yesterday&due_until=3650d')),
  },
  'now-by-selector': { operations: ['runs-now'], run: onDelayed(bySelector('now', 'promote')) },
  'retry-by-selector': {
    operations: ['runs-retry'],
    run: onFailed(bySelector('retry', 'retry', '&as_scheduled=true')),
  },
  'discard-by-selector': { operations: ['runs-discard'], run: onFailed(bySelector('discard', 'discard')) },
  'delete-by-selector': { operations: ['runs-delete'], ...deletion(bySelector('delete', 'delete')) },
  delete: {
    operations: ['run-delete'],
    ...deletion(async (team, { job, run }) => {
      const { outcome } = await team.write(`DELETE /v1/runs/${run}`, [{ effect: 'delete', job, run }]);
      if (outcome !== 'accepted') return;
      const { status } = await team.options.operator.send(`GET /v1/runs/${run}?consistent=true`);
      if (status < 500) team.compare('effect', `the deleted run ${run} is found`, status === 200, false);
    }),
  },
  purge: {
    operations: ['queue-purge'],
    async run(team) {
      const job = team.job('scratch');
      const targets = [{ effect: 'cancel', job }] as const;
      await submit(team, 'scratch', 'enqueue', [{}, {}, { options: { delay: LONG_DELAY } }]);
      await team.require(`POST /v1/queues/${job}/purge${pick(team.random, ['', '?only=delayed'])}`, targets);
      await untilPurged(team, job);
    },
  },
};

/** A run that retention has removed has finished too. */
export async function untilFinished(team: Team, run: string): Promise<void> {
  await until(`run ${run} has finished`, async () => {
    const { status, body } = await team.options.operator.send<{ finished_at?: unknown }>(
      `GET /v1/runs/${run}?wait=3s&consistent=true`,
    );
    return status === 404 || typeof body.finished_at === 'string';
  });
}

export async function untilPurged(team: Team, job: string): Promise<void> {
  await until(
    `${job} is purged`,
    async () => (await team.options.operator.read<{ done: boolean }>(`/v1/queues/${job}/purge`)).done,
  );
}

function bySelector(action: BulkAction, effect: Target['effect'], fields = ''): Action {
  return async (team, { job, key }) => {
    const route = `POST /v1/runs/${action}?job=${job}&key=${key}`;
    await team.send(team.options.operator, `${route}${fields}&preview=true`, []);
    await team.observe();
    await team.write(`${route}${fields}`, [{ effect, job, key }]);
  };
}

/** The previous release cannot delete runs, so the step waits for the upgrade. */
function deletion(action: Action): Pick<Step, 'level' | 'run'> {
  const level = levelOf('run-deletion');
  return {
    level,
    async run(team) {
      if (!team.world.hasOldNodes && team.world.level >= level) await onFailed(action)(team);
    },
  };
}

function onDelayed(action: Action): Step['run'] {
  return async (team) => {
    const subject = await create(team, pick(team.random, QUEUES), { options: { delay: LONG_DELAY } });
    if (subject === undefined) return;
    await team.observe();
    await action(team, subject);
  };
}

function onFailed(action: Action): Step['run'] {
  return async (team) => {
    const role = pick(team.random, QUEUES);
    const subject = await create(team, role, {
      failures: team.options.jobs[role].retries + 1,
      options: { priority: 9 },
    });
    if (subject === undefined) return;
    await untilFinished(team, subject.run);
    await team.observe();
    await action(team, subject);
  };
}

async function create(team: Team, role: JobRole, order: Order): Promise<Subject | undefined> {
  const key = `order-${team.nextSerial()}`;
  const [item] = await submit(team, role, 'run', [
    { ...drawSizes(team, 0.4), ...order, options: { ...order.options, key } },
  ]);
  return item?.run === undefined ? undefined : { job: item.job, run: item.run, key };
}
