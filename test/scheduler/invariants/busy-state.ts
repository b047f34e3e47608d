/** Builds a state with rows of every kind, and with work of every sort under way. */
import assert from 'node:assert/strict';
import { HAPPENINGS, type Happening } from '../../../src/jobs/happening.ts';
import type { Intent, ManyRuns } from '../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { StateRow } from '../../../src/scheduler/state/model/state-row.ts';
import { openingIntent } from '../../helpers/incidents.ts';
import { userKey } from '../../helpers/user-key.ts';
import { Machine, MINUTE_MS, NOON_MS } from '../machine.ts';
import { DAY_MS, settle } from '../workflow-graph.ts';

export function busyState(machine = new Machine()): Machine {
  for (const node of ['n1', 'n2']) machine.node(node, { slots: 100, knownLevel: machine.state.meta.featureLevel });
  for (const add of [
    addRecords,
    addHistory,
    addSchedules,
    addQueue,
    addPayloads,
    addCheckpoints,
    addDeletions,
    addWorkflows,
  ])
    add(machine);
  return machine;
}

export function allRows(machine: Machine): Map<string, StateRow> {
  return machine.rows().set(keys.meta, machine.state.meta);
}

function addRecords(machine: Machine): void {
  submit(machine, { type: 'set-record', kind: 'calendar', name: 'bank', value: { closed: ['2026-12-25'] } });
  submit(machine, { type: 'set-record', kind: 'token', name: 'ci', value: { hash: 'h', role: 'admin' } });
  submit(machine, { type: 'set-record', kind: 'secret', name: 'db', value: { sealed: 's' } });
  submit(machine, { type: 'set-record', kind: 'sign-out', name: 'ann', value: {} });
  const value = { type: 'slack', target: 'a', on: [], labels: {}, sealed: 's' } as const;
  submit(machine, { type: 'set-record', kind: 'receiver', name: 'ops', value });
  submit(machine, { type: 'set-record', kind: 'dismissal', name: 'notifications', value: { isDismissed: true } });
  submit(machine, { type: 'set-limit', name: 'db', units: 3 });
  submit(machine, { type: 'change-agents', action: 'create-token', token: { id: 't', hash: 'h', tags: {} } });
  for (const number of [1, 2]) {
    const agent = { node: String(number).repeat(32), name: `web${number}`, key: userKey(number) };
    const token = { tokenId: 't', tokenHash: 'h', hasClusterKey: false, isServer: false };
    submit(machine, { type: 'change-agents', action: 'join', ...token, ...agent });
  }
  submit(machine, { type: 'change-agents', action: 'revoke', name: 'web2' });
}

function addHistory(machine: Machine): void {
  const wishes = [{ happenings: Object.keys(HAPPENINGS) as Happening[], labels: {}, readers: 'people' }] as const;
  machine.apply({ type: 'note-wishes', nowMs: machine.nowMs, wishes });
  machine.put({ name: 'flaky', targets: 1, keepRuns: 2, keepResults: 2, keepFailuresForMs: 30 * DAY_MS });
  for (let count = 0; count < 5; count += 1)
    machine.finish(`${start(machine, 'flaky', { terms: { key: `k${count}` } })}-0-1`, 'failed');
  machine.nowMs += 2 * DAY_MS;
  const [key = ''] = [...machine.rows()].find(([, row]) => row.type === 'message') ?? [];
  const settled = [{ key, undelivered: [{ receiver: 'ops', error: 'down' }] }];
  machine.apply({ type: 'settle-messages', nowMs: machine.nowMs, settled });
  machine.submit(openingIntent(['error 1'], machine.nowMs));
  machine.submit({ type: 'note-problem', note: { kind: 'server-down', subject: 's2', text: 'is unreachable' } });
  machine.finish(`${start(machine, 'flaky', { terms: { key: 'kept', keyForMs: DAY_MS } })}-0-1`, 'succeeded');
}

function addSchedules(machine: Machine): void {
  const job = { name: 'report', timezone: 'Europe/Berlin', calendars: ['bank'], mustSucceedBy: 60 * MINUTE_MS };
  for (const schedule of ['0 * * * * *', '30 * * * * *']) {
    const uid = machine.put({ ...job, schedule });
    machine.nowMs += MINUTE_MS;
    machine.fire(uid);
  }
  const times = [NOON_MS + 30_000, NOON_MS + 90_000];
  submit(machine, { type: 'start-backfill', name: 'report', times, parallel: 1, waitsForWorkflows: false });
  machine.put({ name: 'digests', onPause: 'hold', targets: 1 });
  const schedules = [{ key: 'ann', timing: { schedule: '@daily', calendars: ['bank'] } }];
  submit(machine, { type: 'put-schedules', name: 'digests', schedules });
  const variant = { key: 'shared', timing: { schedule: '@daily' } };
  const variants = ['a', 'b'].map((type) => ({ ...variant, terms: { type } }));
  submit(machine, { type: 'put-schedules', name: 'digests', schedules: variants });
  settle(machine);
}

function addQueue(machine: Machine): void {
  machine.put({ name: 'mail', targets: 1 });
  const runs = [{ key: 'a' }, { concurrencyKey: 'b' }, { concurrencyKey: 'b' }].map((terms) => ({ terms }));
  submit(machine, { type: 'run-jobs', name: 'mail', runs, isLast: true, followUp: { name: 'flaky', invalidRuns: 0 } });
  submit(machine, { type: 'run-jobs', name: 'mail', runs: runs.slice(0, 1), isLast: false });
  machine.put({ name: 'fleet', targets: 2, retries: 1 });
  machine.finish(`${start(machine, 'fleet')}-1-1`, 'failed');
}

function addPayloads(machine: Machine): void {
  machine.put({ name: 'large', targets: 1 });
  for (const id of ['used', 'uploading'])
    submit(machine, { type: 'stage-payload', name: 'large', id, index: 0, data: 'AAAA' });
  start(machine, 'large', { change: { storedPayload: { id: 'used', bytes: 6, upload: { staged: 1, last: 'BBBB' } } } });
  const execution = `${start(machine, 'large')}-0-1`;
  machine.apply({ type: 'stage-result', nowMs: machine.nowMs, execution, index: 0, text: '1' });
  machine.finish(execution, 'succeeded', { resultParts: 1 });
}

function addCheckpoints(machine: Machine): void {
  const worker = machine.node('worker', { via: 'n1', tags: { role: 'worker' }, executors: ['worker'] });
  machine.put({ name: 'import', executor: 'worker', executorConfig: {}, tags: { role: 'worker' }, targets: 1 });
  const run = start(machine, 'import');
  machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [worker] }] });
  submit(machine, machine.saveOf(`${run}-0-1`, '{"row":7}'));
}

function addDeletions(machine: Machine): void {
  machine.put({ name: 'deleted', targets: 1, limits: { db: 1 } });
  start(machine, 'deleted');
  machine.put({ name: 'deleted', targets: 1 });
  const runs = Array(75).fill({ terms: { delayMs: DAY_MS } });
  for (const _batch of [1, 2]) submit(machine, { type: 'run-jobs', name: 'deleted', runs, isLast: true });
  submit(machine, { type: 'delete-job', name: 'deleted' });
}

function addWorkflows(machine: Machine): void {
  machine.put({ name: 'boot', schedule: '@reboot' });
  for (const name of ['x', 'y']) machine.put({ name, schedule: '@daily', targets: 1 });
  machine.put({ name: 'both', after: ['x', 'y'], afterMatch: 'date' });
  machine.finish(`${start(machine, 'x')}-0-1`, 'succeeded');
  machine.put({ name: 'root', targets: 1 });
  machine.put({ name: 'child', after: ['root'] });
  machine.finish(`${start(machine, 'root')}-0-1`, 'failed');
  // One entry starts at most 40 children.
  for (let count = 0; count < 41; count += 1) machine.put({ name: `child${count}`, after: ['root'] });
  machine.finish(`${start(machine, 'root')}-0-1`, 'succeeded');
}

function submit(machine: Machine, intent: Intent) {
  const result = machine.submit(intent);
  assert.notEqual(result.type, 'refused', JSON.stringify(result));
  return result;
}

function start(machine: Machine, name: string, request: ManyRuns['runs'][number] = {}): string {
  const result = submit(machine, { type: 'run-job', name, ...request });
  assert.ok(result.type === 'run');
  return result.run.id;
}
