/** Steps that edit jobs and the cluster while work is under way. */

import type { QueueSchedules } from '../../../../src/api/queue-schedules/schemas.ts';
import { restoredRun, restoreStep } from '../../../helpers/job-restore.ts';
import { pick } from '../../../sim/draw.ts';
import type { Target } from '../../checks/ledger.ts';
import { type JobRole, QUEUES, SHELL_TAGS } from '../jobs.ts';
import { backfillQueueSchedules } from '../queue-schedules.ts';
import { submit } from '../submit.ts';
import type { Team } from '../team.ts';
import { type Steps, times } from './step.ts';

export const ADMINISTRATION_STEPS: Steps = {
  pause: { operations: ['pause', 'resume'], run: (team) => interrupt(team, 'pause', 'resume') },
  disable: { operations: ['disable', 'enable'], run: (team) => interrupt(team, 'disable', 'enable') },
  'mistyped-edit': {
    operations: ['queue-put'],
    async run(team) {
      const role = pick(team.random, ['main', 'scratch'] as const);
      const job = team.job(role);
      const typo = pick(team.random, [
        { tags: { regoin: 'eu' } },
        { max_backlog: 1 },
        { max_backlog: 1, retries: 'tree' },
      ]);
      await team.write(`PUT /v1/queues/${job}`, edit(job), typo);
      await submit(team, role, 'enqueue', [{}, {}, {}]);
      await team.require(`PUT /v1/queues/${job}`, edit(job), {
        tags: null,
        max_backlog: team.options.jobs[role].max_backlog,
      });
      const saved = await team.options.operator.read<{ max_backlog: number; tags: object | null }>(`/v1/jobs/${job}`);
      team.compare(
        'effect',
        `the corrected ${job}`,
        [saved.max_backlog, saved.tags ?? {}],
        [team.options.jobs[role].max_backlog, {}],
      );
    },
  },
  schedules: {
    operations: ['queue-schedule', 'queue-unschedule'],
    async run(team) {
      const job = team.job('main');
      const keys = ['customer-1', 'customer-10'];
      const targets = keys.map((key): Target => ({ effect: 'schedule', job, key }));
      // Half a year away, so that none falls due.
      const yearly = `0 ${team.nextSerial() % 24} 1 ${((new Date().getMonth() + 6) % 12) + 1} *`;
      const saved = async (): Promise<{ key: string; schedule: string }[]> => {
        const { items } = await team.options.operator.read<QueueSchedules>(`/v1/queues/${job}/schedules`);
        return items.map(({ key, schedule }) => ({ key, schedule }));
      };
      for (const last of ['0 25 * * *', yearly]) {
        const schedules = keys.map((key, index) => ({ key, schedule: index === 0 ? yearly : last }));
        const { outcome } = await team.write(`PUT /v1/queues/${job}/schedules`, targets, { schedules });
        if (outcome === 'accepted') team.compare('effect', `the saved schedules of ${job}`, await saved(), schedules);
      }
      const { outcome } = await team.write(`DELETE /v1/queues/${job}/schedules?key=customer-1`, targets.slice(0, 1));
      const left = (await saved()).filter(({ key }) => key === 'customer-1');
      if (outcome === 'accepted') team.compare('effect', `the deleted schedule of ${job}`, left, []);
    },
  },
  'schedule-backfill': {
    operations: ['queue-schedule-backfill'],
    async run(team) {
      await team.write(`POST /v1/queues/${team.job('main')}/schedules/backfill?from=1h`, []);
      await backfillQueueSchedules(team.world);
    },
  },
  definitions: {
    operations: ['put', 'put-list', 'apply', 'toggle', 'take', 'version-restore', 'delete-executions', 'delete'],
    async run(team) {
      const job = temporaryJob(team);
      const path = `/v1/jobs/${job.name}`;
      const targets = edit(job.name);
      const { body } = await team.write<{ modified_index?: number }>('POST /v1/jobs', targets, job);
      const version = body.modified_index ?? 0;
      await team.write('POST /v1/apply', targets, [{ ...job, displayname: 'applied', modified_index: version }]);
      await team.write('PUT /v1/jobs', targets, [{ ...job, displayname: 'listed', description: 'saved in a list' }]);
      for (const action of ['take', 'take?maintenance=true', 'toggle', `versions/${version}/restore`])
        await team.write(`POST ${path}/${action}`, targets);
      await team.write(`DELETE ${path}/executions`, targets);
      await team.write(`DELETE ${path}`, targets);
    },
  },
  defaults: {
    async run(team) {
      const job = { ...temporaryJob(team), targets: undefined };
      const save = (fields: object) =>
        team.write<{ targets?: number | 'all' }>('POST /v1/jobs', edit(job.name), { ...job, ...fields });
      const created = await save({ defaults: 2027, targets: 'all' });
      const hadOldNodes = team.world.hasOldNodes;
      const { outcome, body } = await save({ displayname: 'saved again' });
      if (outcome === 'accepted' && created.outcome === 'accepted')
        team.world.ledger.comparisons.push({
          rule: 'effect',
          subject: `the kept targets of ${job.name}`,
          actual: body.targets,
          expected: 'all',
          circumstances: hadOldNodes ? ['previous-release'] : [],
        });
      await team.write(`DELETE /v1/jobs/${job.name}`, edit(job.name));
    },
  },
  'job-restore': jobRestore([restoredRun(), restoredRun({ phase: 'failed' })], {}),
  'purge-restore': jobRestore([restoredRun({ original: 'dropped' }), restoredRun({ isSettled: true })]),
  'ordered-restore': jobRestore([
    restoredRun({ line: 'ann', dueMs: 2 }),
    restoredRun({ line: 'ann', phase: 'delayed' }),
  ]),
  import: {
    operations: ['restore-jobs', 'note-results'],
    async run(team) {
      const job = temporaryJob(team);
      await team.send(team.world.admin, 'POST /v1/restore', edit(job.name), [job]);
      await team.send(team.world.admin, 'POST /v1/results', [], [{ name: job.name, success_count: 7 }]);
    },
  },
  'shared-resources': {
    operations: [
      'limit-set',
      'limit-delete',
      'secret-set',
      'secret-rekey',
      'secret-delete',
      'calendar-put',
      'calendar-delete',
      'token-create',
      'token-revoke',
    ],
    async run(team) {
      const name = team.job(String(team.nextSerial()));
      const send = (route: string, body?: unknown) => team.send(team.world.admin, route, [], body);
      await send(`PUT /v1/limits/${team.options.name}?units=${pick(team.random, [1, 2, 5])}`);
      await send(`PUT /v1/limits/${name}?units=1`);
      await send(`PUT /v1/secrets/${name}`, { value: '"'.repeat(16_384) });
      await send('POST /v1/secrets/rekey');
      await send(`PUT /v1/calendars/${name}`, { closed: ['sat-sun'] });
      await send(`POST /v1/tokens/${name}`, { role: 'viewer' });
      for (const kind of ['limits', 'secrets', 'calendars', 'tokens']) await send(`DELETE /v1/${kind}/${name}`);
    },
  },
  maintenance: {
    operations: ['node-drain', 'node-undrain', 'transfer', 'settings-set', 'exec'],
    async run(team) {
      const send = (route: string, body?: unknown) => team.send(team.world.admin, route, [], body);
      await send('POST /v1/nodes/a1/drain');
      await send('POST /v1/cluster/transfer');
      await send(`PATCH /v1/settings?keep_audit=${pick(team.random, ['1h', '90d'])}`);
      await send('POST /v1/nodes/a1/undrain');
      await send('POST /v1/exec?wait=false', { command: 'true', tags: SHELL_TAGS });
    },
  },
};

export function edit(job: string): readonly Target[] {
  return [{ effect: 'edit', job }];
}

/** The work that is enqueued during the action must not start until its end. */
export async function whilePaused<Result>(team: Team, role: JobRole, action: () => Promise<Result>): Promise<Result> {
  const job = team.job(role);
  const { items } = team.world.ledger;
  await team.require(`POST /v1/jobs/${job}/pause`, edit(job));
  const first = items.length;
  const result = await action();
  for (const item of items.slice(first)) if (item.job === job) item.pausedUntilMs = performance.now();
  await team.require(`POST /v1/jobs/${job}/resume`, edit(job));
  return result;
}

async function interrupt(team: Team, begin: string, end: string): Promise<void> {
  const role = pick(team.random, QUEUES);
  const job = team.job(role);
  const orders = times(4, () => ({ options: { concurrency_key: 'account-2' } }));
  await submit(team, role, 'enqueue', orders);
  await team.require(`POST /v1/jobs/${job}/${begin}`, edit(job));
  // Refused during an upgrade.
  if (begin === 'pause') await team.write(`POST /v1/jobs/${job}/pause?hold=true`, edit(job));
  await submit(team, role, 'enqueue', orders);
  await team.require(`POST /v1/jobs/${job}/${end}`, edit(job));
}

/** Its name is a prefix of a queue's name, which deleting it must not affect. */
function temporaryJob(team: Team): { readonly name: string; readonly [field: string]: unknown } {
  return { name: team.job('mai'), schedule: '@manually', command: 'true', metadata: { team: team.options.name } };
}

function jobRestore(
  runs: readonly ReturnType<typeof restoredRun>[],
  fields: object = { knownRetries: 0 },
): Steps[string] {
  return {
    operations: ['job-restore'],
    async run(team) {
      const { admin } = team.world;
      const name = team.job(String(team.nextSerial()));
      const created = await team.send<{ uid: string }>(admin, 'POST /v1/jobs', edit(name), {
        ...temporaryJob(team),
        name,
      });
      const restore = restoreStep(created.body.uid, { runs, ...fields });
      for (const _copy of created.outcome === 'accepted' ? [1, 2] : []) {
        const { outcome, body } = await team.send<{ items: { runs: number }[] }>(
          admin,
          `POST /v1/jobs/${name}/restores`,
          edit(name),
          { restore },
        );
        if (outcome === 'accepted') team.compare('effect', `the restored runs of ${name}`, body.items[0]?.runs, 2);
      }
      if (created.outcome === 'accepted') await team.require(`DELETE /v1/jobs/${name}`, edit(name));
    },
  };
}
