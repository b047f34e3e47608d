import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Job } from '../../src/jobs/job.ts';
import { checkState } from './invariants.ts';
import { MINUTE_MS, makeFinish, SECOND_MS } from './machine.ts';
import { leadingServer, put } from './server.ts';

function setup(changes: Partial<Job>) {
  const server = leadingServer(4);
  const { machine } = server;
  const uid = put(server, { targets: 1, natsSubjects: ['orders'], ...changes });
  const pass = (ms = SECOND_MS) => server.advance(ms, ['n1']);
  /** Gives the id of the run, or why there is none. */
  const send = (payload = '') => {
    const change = { payload: JSON.stringify(payload), acceptedFor: 'shell' };
    const [answer] = server.submit({ type: 'run-job', name: 'job', isEvent: true, change });
    server.advance(0);
    checkState(machine);
    const result = answer?.type === 'done' ? answer.result : undefined;
    return result?.type === 'run' ? result.run.id : result?.type === 'refused' ? result.code : '';
  };
  const end = (run: string) => {
    machine.nowMs = machine.clock.now();
    server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(`${run}-0-1`, 'succeeded')] });
    pass();
    checkState(machine);
  };
  const running = () => machine.openRuns(uid).flatMap(({ id, state }) => (state === 'running' ? [id] : []));
  return { server, machine, uid, pass, send, end, running };
}

test('events of a job that queues start one run each, one after another in their order, and none is lost', () => {
  const { machine, uid, pass, send, end, running } = setup({ concurrency: 'queue' });

  const runs = ['a', 'b', 'c', 'd'].map(send);
  pass();

  for (const run of runs) {
    assert.deepEqual(running(), [run]);
    end(run);
  }
  assert.deepEqual([machine.status(uid).openRuns, machine.status(uid).delayedRuns], [0, 0]);
});

test('nominal times and runs by hand stand in the same line', () => {
  const { server, machine, pass, send, end, running } = setup({ concurrency: 'queue', schedule: '0 * * * * *' });
  const [first, second] = [send(), send()];
  pass(MINUTE_MS);
  server.submit({ type: 'run-job', name: 'job' });
  pass();
  const causes: string[] = [];

  for (let run = running(); causes.length < 4; run = running()) {
    assert.equal(run.length, 1);
    causes.push(machine.run(run[0] as string)?.cause ?? '');
    end(run[0] as string);
  }

  assert.deepEqual(causes, ['e', 'e', 's', 'h']);
  assert.notEqual(first, second);
});

test('a job that forbids it refuses events while a run is open, and takes them again afterwards', () => {
  const { pass, send, end, running } = setup({ concurrency: 'forbid' });
  const first = send();
  pass();

  assert.equal(send(), 'conflict');
  end(first);
  const next = send();
  pass();

  assert.deepEqual(running(), [next]);
});

test('an event takes the place of what runs if the job replaces its runs', () => {
  const { server, machine, pass, send, end, running } = setup({ concurrency: 'replace' });
  const first = send();
  pass();
  const second = send();
  const third = send();
  pass();

  assert.deepEqual(server.told('n1', 'cancel')[0]?.executions, [`${first}-0-1`]);
  assert.equal(machine.run(second)?.state, 'cancelled');
  end(first);
  assert.deepEqual(running(), [third]);
});

test('events that were gathered meet other runs in the same way once their time has come', () => {
  for (const concurrency of ['queue', 'forbid', 'replace'] as const) {
    const { machine, uid, pass, send, end, running } = setup({ concurrency, gatherMs: 10 * SECOND_MS });
    const first = send();
    pass(11 * SECOND_MS);
    const second = send();
    assert.equal(send(), second);
    pass(11 * SECOND_MS);

    assert.deepEqual(running(), [first], concurrency);
    end(first);
    pass(11 * SECOND_MS);
    assert.deepEqual(running(), [second], concurrency);
    end(second);
    assert.equal(machine.status(uid).openRuns, 0);
  }
});

test('a stopped run in the line lets the others go on', () => {
  const { server, machine, pass, send, end, running } = setup({ concurrency: 'queue' });
  const [first, second, third] = [send(), send(), send()] as [string, string, string];
  pass();

  server.submit({ type: 'stop-run', run: second });
  pass();
  checkState(machine);
  end(first);

  assert.deepEqual(running(), [third]);
});

test('of the nominal times of a job that queues events one waits in the line, and further ones are skipped', () => {
  const { machine, uid, pass, send } = setup({ concurrency: 'queue', schedule: '0 * * * * *' });
  send();

  pass(4 * MINUTE_MS);

  assert.deepEqual(machine.ledger(uid), ['open 1 12:01:00', 'skipped:overlap 3 12:02:00-12:04:00']);
  assert.equal(machine.status(uid).delayedRuns, 1);
});

test('a gathered event takes the place of a run whose turn goes to a delayed run beside it', () => {
  const { server, machine, uid, pass, send, running } = setup({ concurrency: 'replace', gatherMs: 10 * SECOND_MS });
  server.submit({ type: 'set-limit', name: 'mails', units: 0 });
  put(server, { targets: 1, concurrency: 'replace', gatherMs: 10 * SECOND_MS, limits: { mails: 1 } });
  const inLine = () => server.submit({ type: 'run-job', name: 'job', terms: { concurrencyKey: 'k' } });
  inLine();
  inLine();
  send();

  pass(11 * SECOND_MS);

  checkState(machine);
  assert.deepEqual([machine.status(uid).delayedRuns, running()], [0, []]);
});
