import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createPromMetrics } from '../../../src/base/metrics/prom-metrics.ts';
import { attemptIdOf } from '../../../src/jobs/ids.ts';
import { StateMetrics } from '../../../src/monitoring/telemetry/state-metrics.ts';
import { diskOf } from '../../api/machine-disk.ts';
import { Machine, MINUTE_MS, NOON_MS } from '../../scheduler/machine.ts';

/** Two nodes, and three jobs: one failed, one succeeded, one never ran. */
function setup() {
  const machine = new Machine();
  const node = machine.node('n1', { name: 's1', isServer: true, version: '0.9.0' });
  machine.node('n2', { name: 'a1', isServer: false, version: '0.6.0' });
  for (const name of ['backup', 'fällig', 'report']) machine.put({ name, targets: 1 });
  const run = (name: string, outcome: 'succeeded' | 'failed', tookMs: number) => {
    const prepared = machine.completed({ type: 'run-job', name });
    assert.ok(prepared.type === 'command' && prepared.command.type === 'run-job');
    machine.apply({ ...prepared.command, targets: [node] });
    const id = machine.openRuns(machine.uid(name) as string)[0]?.id as string;
    machine.finish(attemptIdOf(id, 0, 1), outcome, { startedAtMs: NOON_MS - tookMs, finishedAtMs: NOON_MS });
  };
  const prom = createPromMetrics();
  const role = { isLeader: true };
  const scrape = async (jobsMax = 0, hasDkronNames = false) => {
    const isLeader = () => role.isLeader;
    const clock = { now: () => machine.nowMs };
    await new StateMetrics({
      reader: diskOf(machine),
      clock,
      metrics: prom,
      isLeader,
      jobsMax,
      hasDkronNames,
    }).refresh();
    return prom.text();
  };
  const nodeAndJobSeries = async (jobsMax: number, hasDkronNames = false) => {
    return (await scrape(jobsMax, hasDkronNames))
      .split('\n')
      .filter((line) => /^(carillon_node_up|carillon_job_|dkron_)/.test(line));
  };
  return { machine, run, nodeAndJobSeries, role, scrape };
}

test('the leader exports a metric for each node with its version, and the value is 0 once the node has failed', async () => {
  const { machine, nodeAndJobSeries } = setup();
  const before = await nodeAndJobSeries(0);

  const { session } = machine.rows().get('node/n2') as { readonly session: number };
  machine.apply({ type: 'close-session', nowMs: machine.nowMs, node: 'n2', session, hasLeft: false });

  assert.deepEqual(before, [
    'carillon_node_up{node_name="s1",kind="server",version="0.9.0"} 1',
    'carillon_node_up{node_name="a1",kind="agent",version="0.6.0"} 1',
  ]);
  assert.equal((await nodeAndJobSeries(0))[1], 'carillon_node_up{node_name="a1",kind="agent",version="0.6.0"} 0');
});

test('optional per-job series show the last outcome, its duration and the last success', async () => {
  const { run, nodeAndJobSeries } = setup();
  run('backup', 'failed', 1_500);
  run('fällig', 'succeeded', 250);

  const lines = (await nodeAndJobSeries(10)).filter((line) => line.startsWith('carillon_job_'));

  assert.deepEqual(lines, [
    'carillon_job_status{job_name="backup",status="failed"} 1',
    'carillon_job_status{job_name="fällig",status="success"} 1',
    `carillon_job_last_success_timestamp_seconds{job_name="fällig"} ${NOON_MS / 1_000}`,
    'carillon_job_last_run_duration_seconds{job_name="backup"} 1.5',
    'carillon_job_last_run_duration_seconds{job_name="fällig"} 0.25',
  ]);
});

test('per-job series are limited to the configured number, and exported only by the leader', async () => {
  const { run, nodeAndJobSeries, role } = setup();
  run('backup', 'succeeded', 1);
  run('fällig', 'succeeded', 1);

  const statusSeries = (await nodeAndJobSeries(1)).filter((line) => line.startsWith('carillon_job_status'));
  role.isLeader = false;

  assert.deepEqual(statusSeries, ['carillon_job_status{job_name="backup",status="success"} 1']);
  assert.deepEqual(await nodeAndJobSeries(10), []);
});

test('each server exports the number of pending notifications', async () => {
  const { machine, scrape, role } = setup();
  role.isLeader = false;
  const uid = machine.put({ name: 'told', schedule: '0 * * * * *', notify: { to: ['ops'] } });
  machine.nowMs += MINUTE_MS;
  machine.fire(uid, [machine.node('n1')]);
  machine.finish(`${uid}-s${machine.nowMs}-0-1`, 'failed');

  const text = await scrape();

  assert.match(text, /^carillon_messages_due 1$/m);
  assert.match(text, /^carillon_messages_undelivered_total 0$/m);
});

test('the leader exports the age of the oldest pending notification, regardless of retries', async () => {
  const { machine, scrape, role } = setup();
  const uid = machine.put({ name: 'told', schedule: '0 * * * * *', notify: { to: ['ops'] } });
  const node = machine.node('n1');
  const age = async () => /^carillon_oldest_message_seconds (.+)$/m.exec(await scrape())?.[1];
  const fail = () => {
    machine.nowMs += MINUTE_MS;
    machine.fire(uid, [node]);
    machine.finish(`${uid}-s${machine.nowMs}-0-1`, 'failed');
  };
  const initialAge = await age();
  fail();
  const [key = ''] = [...machine.rows().keys()].filter((row) => row.startsWith('message/'));
  machine.apply({ type: 'settle-messages', nowMs: machine.nowMs, settled: [{ key, undelivered: null }] });

  fail();
  const oldest = await age();
  role.isLeader = false;

  assert.deepEqual([initialAge, oldest, await age()], ['0', '60', '0']);
});

test("per-job counters are exported under Dkron's names", async () => {
  const { run, nodeAndJobSeries } = setup();
  for (const outcome of ['failed', 'succeeded', 'succeeded'] as const) run('backup', outcome, 1);

  const lines = (await nodeAndJobSeries(1, true)).filter((line) => line.startsWith('dkron_'));

  assert.deepEqual(lines, [
    'dkron_job_executions_succeeded_total{job_name="backup"} 2',
    'dkron_job_executions_failed_total{job_name="backup"} 1',
  ]);
});

test("the leader exports the oldest run's wait, excluding backfills and paused jobs", async () => {
  const { machine, scrape, role } = setup();
  const addWaitingRun = (name: string, scheduledAtMs?: number) => {
    const run = { type: 'run-job', name, ...(scheduledAtMs === undefined ? {} : { scheduledAtMs }) } as const;
    const prepared = machine.completed(run);
    assert.ok(prepared.type === 'command' && prepared.command.type === 'run-job');
    machine.apply({ ...prepared.command, targets: [] });
    machine.nowMs += MINUTE_MS;
  };
  const oldestPending = async () => /^carillon_oldest_pending_run_seconds (.*)$/m.exec(await scrape())?.[1];
  assert.equal(await oldestPending(), '0');

  addWaitingRun('backup', machine.nowMs - MINUTE_MS);
  addWaitingRun('backup');
  addWaitingRun('report');
  assert.equal(await oldestPending(), '120');
  machine.submit({ type: 'set-pause', of: { type: 'job', name: 'backup' }, pause: { untilMs: null, reason: '' } });
  assert.equal(await oldestPending(), '60');

  role.isLeader = false;
  assert.equal(await oldestPending(), '0');
});

test('crashed workers leave no metric series behind', async () => {
  const { machine, nodeAndJobSeries } = setup();
  const { nowMs } = machine;
  const before = await nodeAndJobSeries(0);
  const workers = Array.from({ length: 200 }, (_, index) => `w${index}`);
  const worker = { boot: 1, isServer: false, tags: {}, slots: 1, version: '', address: '', via: 'n1' };
  for (const node of workers) machine.apply({ type: 'open-session', nowMs, node, name: node, ...worker });
  assert.equal((await nodeAndJobSeries(0)).length, before.length + workers.length);

  const rows = machine.rows();
  for (const node of workers) {
    const { session } = rows.get(`node/${node}`) as { readonly session: number };
    machine.apply({ type: 'close-session', nowMs, node, session, hasLeft: false });
  }

  assert.deepEqual(await nodeAndJobSeries(0), before);
});
