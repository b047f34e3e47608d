/** How long a caller's idempotency key holds, from the HTTP routes to the state machine. */
import assert from 'node:assert/strict';
import { writeSequencedKey } from '../../../src/jobs/runs/sequenced-key.ts';
import { test } from '../../helpers/slow.ts';
import { checkState } from '../../scheduler/invariants.ts';
import { MINUTE_MS } from '../../scheduler/machine.ts';
import { at } from '../http-transport.ts';
import { BEARER, webhookFixture } from '../webhook-job.ts';

const SINGLE = '/v1/jobs/deploy/run?wait=false';
const BATCH = '/v1/jobs/deploy/runs';
const ENQUEUE = '/v1/queues/deploy/runs';
const DELAYED = { delay: '1000h' };
const RETENTION_MS = 10 * MINUTE_MS;
/** This many runs take two log entries. */
const LONG = 201;

function setup() {
  const { machine, call, uid } = webhookFixture({ keepRuns: 1, keepResults: 1 });
  return {
    machine,
    async send(url: string, length = 1, key = 'order-7', run: object = DELAYED): Promise<string[]> {
      const body = url === SINGLE ? run : { runs: Array(length).fill(run) };
      const { json } = await call('POST', url, body, key === '' ? {} : { 'idempotency-key': key });
      return Array.from({ length }, (_, place) => String(at(json, url === SINGLE ? 'run.id' : `runs.${place}.id`)));
    },
    cancel(runs: readonly string[]): void {
      for (const run of runs) machine.submit({ type: 'stop-run', run });
    },
    /** Applies enough entries for all due timers and expiries. */
    wait(ms: number): void {
      machine.nowMs += ms;
      for (let entry = 0; entry < 4; entry += 1)
        machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: machine.dueTimerIds() });
      checkState(machine);
    },
    active: () => machine.status(uid).openRuns + machine.status(uid).delayedRuns,
    responses: () => [...machine.rows().values()].filter(({ type }) => type === 'request').length,
  };
}

for (const [url, length, slowest] of [
  [SINGLE, 1, 0],
  [ENQUEUE, LONG, 0],
  [ENQUEUE, LONG, LONG - 1],
  [BATCH, LONG, LONG - 1],
] as const)
  test(`the key of ${url} holds until ten minutes after its slowest run, number ${slowest}, has ended and been deleted`, {
    slow: true,
  }, async () => {
    const { machine, send, cancel, wait, active, responses } = setup();
    const runs = await send(url, length);
    cancel(runs.toSpliced(slowest, 1));
    wait(60 * MINUTE_MS);

    await send(url, length);
    assert.deepEqual([active(), machine.state.meta.requests], [1, 0]);
    cancel([runs[slowest] as string, ...(await send(ENQUEUE, 3, ''))]);
    wait(RETENTION_MS - 1);
    await send(url, length);
    assert.deepEqual([active(), machine.run(runs[slowest] as string)], [0, undefined]);
    machine.nowMs += 1;
    const again = await send(url, length);

    assert.equal(active(), length);
    cancel(again);
    wait(RETENTION_MS);
    assert.equal(responses(), 0);
  });

test('the key of a short run holds for the full ten minutes after its end', async () => {
  const { send, cancel, wait, active, responses } = setup();
  const runs = await send(SINGLE);
  wait(30_000);
  cancel(runs);

  wait(RETENTION_MS - 1);
  await send(SINGLE);
  wait(1);

  assert.deepEqual([active(), responses()], [0, 0]);
});

test('the keys of more deduplicated requests than one entry can release all hold until after their run', {
  slow: true,
}, async () => {
  const { send, cancel, wait, active, responses } = setup();
  const sendNumber = (number: number) =>
    send([SINGLE, ENQUEUE, BATCH][number % 3] as string, 2, `call-${number}`, { ...DELAYED, key: 'k' });
  const runs = await sendNumber(0);
  for (let number = 1; number < 210; number += 1) await sendNumber(number);
  wait(60 * MINUTE_MS);

  cancel(runs);
  wait(0);
  wait(RETENTION_MS - 1);
  for (const number of [0, 1, 2, 3, 207, 208, 209]) await sendNumber(number);
  wait(1);

  assert.deepEqual([active(), responses()], [0, 0]);
});

test('a webhook delivery that joined a gathering run stays a duplicate while that run waits', async () => {
  const { machine, deliver } = webhookFixture({ gatherMs: 30 * MINUTE_MS });
  const send = (id: string) => deliver(id, { ...BEARER, 'idempotency-key': id });
  for (const id of ['a', 'b']) await send(id);

  machine.nowMs += 2 * RETENTION_MS;
  await send('c');

  assert.equal((await send('b')).repeated, true);
});

test('deleting a job frees the keys that its runs and backfills held', async () => {
  const { machine, send, wait, responses } = setup();
  for (const url of [SINGLE, ENQUEUE, BATCH]) await send(url, 2);
  machine.caller = { callerKey: 'once' };
  machine.submit({ type: 'start-backfill', name: 'deploy', times: [0], parallel: 1, waitsForWorkflows: false }, 'once');
  machine.caller = {};
  wait(60 * MINUTE_MS);

  machine.submit({ type: 'delete-job', name: 'deploy' });
  wait(RETENTION_MS);

  assert.equal(responses(), 0);
});

test('a list with a numbered key or without a key adds nothing to its runs', async () => {
  const { machine, send, wait, responses } = setup();
  const numbered = writeSequencedKey({ producer: 'a'.repeat(36), sequence: 1 });

  const runs = [...(await send(ENQUEUE, LONG, numbered)), ...(await send(ENQUEUE, 2, ''))];
  wait(RETENTION_MS);

  assert.deepEqual([runs.filter((run) => 'request' in machine.storedRun(run)), responses()], [[], 0]);
});
