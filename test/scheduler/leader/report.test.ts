/** The scheduler's metrics and log lines. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createPromMetrics } from '../../../src/base/metrics/prom-metrics.ts';
import { silentLog } from '../../../src/base/telemetry.ts';
import { attemptIdOf, runIdOf } from '../../../src/jobs/ids.ts';
import type { Cause } from '../../../src/jobs/run.ts';
import { OutcomeCounter, Report } from '../../../src/scheduler/leader/report.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { runView } from '../../api/fake-backend.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { hashedRunId } from '../../jobs/hashed-run-id.ts';

function setup() {
  const lines: unknown[] = [];
  const metrics = createPromMetrics();
  const line = (level: string) => (message: string, fields?: object) => lines.push([level, message, fields]);
  const log = { ...silentLog, info: line('info'), warn: line('warn') };
  const names = new Map([
    ['0-2a', 'backup'],
    ['n1', 'web-1'],
  ]);
  const nameOf = (id: string) => names.get(id) ?? id;
  const report = new Report({ clock: new VirtualClock(), log, metrics, jobName: nameOf, nodeName: nameOf });
  return { report, lines, metrics };
}

function missedEvent(run: string, cause: Cause): StateEvent {
  const view = runView(run, { cause, state: 'missed', reason: 'no-target' });
  return {
    type: 'run-ended',
    run,
    job: 'backup',
    state: 'missed',
    reason: 'no-target',
    rows: null,
    finished: { run: view, executions: [], job: null },
  };
}

test('the outcome counters are exported as 0 from startup, so that alerts see the first increase', async () => {
  const { metrics } = setup();

  const text = await metrics.text();

  assert.match(text, /^carillon_executions_total\{outcome="lost"\} 0$/m);
  assert.match(text, /^carillon_fires_total\{outcome="missed",reason="no-target"\} 0$/m);
  assert.match(text, /^carillon_fires_total\{outcome="ran",reason=""\} 0$/m);
});

test('scheduled times replayed from the log after a restart are not counted again in the metrics', async () => {
  const metrics = createPromMetrics();
  const names = { fires: 'carillon_server_fires_total', runs: 'carillon_server_runs_total' };
  const outcomes = new OutcomeCounter(metrics, names);
  const fired = { type: 'fired', uid: '0-2a', firstMs: 0, count: 1, outcome: 'missed', reason: 'no-target' } as const;

  outcomes.countEntry([fired], 3_600_000);
  outcomes.countEntry([fired], 1_000);

  assert.match(await metrics.text(), /^carillon_server_fires_total\{outcome="missed",reason="no-target"\} 1$/m);
});

test('the metrics count a run once, by its final outcome, however many attempts failed before', async () => {
  const { report, metrics } = setup();
  const run = runIdOf('0-2a', 's', 5);
  const ended = { run: runView(run, { state: 'succeeded' }), executions: [], job: null };
  const failed = { type: 'finished', node: 'n1', outcome: 'failed', latenessMs: null, reason: '' } as const;

  report.onEvent({ ...failed, execution: attemptIdOf(run, 0, 1) });
  report.onEvent({ ...failed, execution: attemptIdOf(run, 0, 2), outcome: 'succeeded' });
  report.onEvent({
    type: 'run-ended',
    run,
    job: 'backup',
    state: 'succeeded',
    reason: '',
    finished: ended,
    rows: null,
  });

  const text = await metrics.text();
  assert.match(text, /^carillon_runs_total\{outcome="succeeded"\} 1$/m);
  assert.match(text, /^carillon_runs_total\{outcome="failed"\} 0$/m);
  assert.match(text, /^carillon_executions_total\{outcome="failed"\} 1$/m);
});

test('a lost attempt is logged as a warning with its job and node', () => {
  const { report, lines } = setup();
  const execution = attemptIdOf(runIdOf('0-2a', 's', 5), 0, 1);
  const reason = 'the node was silent for too long';

  report.onEvent({ type: 'finished', execution, node: 'n1', outcome: 'lost', latenessMs: null, reason });

  assert.deepEqual(lines, [['warn', `lost: ${reason}`, { job: 'backup', execution, peer: 'web-1' }]]);
});

test('the skipped triggers of a disabled child are counted, but not logged', async () => {
  const { report, lines, metrics } = setup();
  const trigger = { type: 'fired', uid: '0-2a', firstMs: 0, count: 1, outcome: 'skipped', isTrigger: true } as const;

  report.onEvent({ ...trigger, reason: 'disabled' });
  report.onEvent({ ...trigger, reason: 'overlap' });

  assert.deepEqual(lines, [
    ['warn', 'skipped: overlap', { job: 'backup', count: 1, scheduled_at: '1970-01-01T00:00:00Z' }],
  ]);
  assert.match(await metrics.text(), /^carillon_fires_total\{outcome="skipped",reason="disabled"\} 1$/m);
});

test('a missed run is logged once: by scheduled time, or by ID if it has none', () => {
  const { report, lines } = setup();
  const manual = hashedRunId('0-2a', 'h', 'request');

  report.onEvent({ type: 'fired', uid: '0-2a', firstMs: 0, count: 1, outcome: 'missed', reason: 'no-target' });
  report.onEvent(missedEvent(runIdOf('0-2a', 's', 0), 's'));
  report.onEvent(missedEvent(manual, 'h'));

  const first = { job: 'backup', count: 1, scheduled_at: '1970-01-01T00:00:00Z' };
  assert.deepEqual(lines, [
    ['warn', 'missed: no-target', first],
    ['warn', 'missed: no-target', { job: 'backup', run: manual }],
  ]);
});

test("the eviction of a failed run's payload is logged with its job and run", () => {
  const { report, lines } = setup();

  report.onEvent({ type: 'payload-evicted', job: 'backup', run: 'r1' });

  const message = "payload evicted: the job's quota is full, and this failed run has lost its payload";
  assert.deepEqual(lines, [['warn', message, { job: 'backup', run: 'r1' }]]);
});
