import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { WrittenWorkerAnswer } from '../../../src/api/workers/definitions.ts';
import type { Work } from '../../../src/client/work/handler.ts';
import type { AttemptSpec, WorkerPort } from '../../../src/client/work/port.ts';
import { Worker, type WorkOptions } from '../../../src/client/worker.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';

/** Starts a worker that receives 60 attempts at once. */
async function setup(work: Work, options: WorkOptions = {}) {
  const clock = new VirtualClock();
  const lines: string[] = [];
  const tasks = Array.from(
    { length: 60 },
    (_none, at) => ({ execution: `e${at}`, run: `r${at}`, job: 'mail', attempt: 2 }) as AttemptSpec,
  );
  const call: WorkerPort['call'] = async (): Promise<WrittenWorkerAnswer> =>
    tasks.length === 0
      ? new Promise(() => {})
      : { place: 'p', start: tasks.splice(0), stop: [], done: [], valid_ms: 7_000 };
  const port = { call, clock, note: assert.fail, logError: (text: string) => void lines.push(text) };
  const worker = new Worker(port, 'mail', work, { slots: 60, ...options });
  await turn();
  const close = async (): Promise<void> => {
    const closed = worker.close({ timeout: 0 });
    clock.advance(10_000);
    await closed;
    await turn();
  };
  return { clock, lines, close };
}

function throwing(): never {
  throw Object.assign(new Error('no such customer'), { password: 'hunter2' });
}

test('a worker logs ten exceptions a minute and counts the others, without calling onError', async () => {
  const errors: Error[] = [];
  const late: (() => void)[] = [];
  const work: Work = (_payload, { run }) =>
    run === 'r59' ? new Promise<void>((resolve) => late.push(resolve)).then(throwing) : throwing();
  const { clock, lines } = await setup(work, { onError: (error) => errors.push(error) });

  clock.advance(60_000);
  late[0]?.();
  await turn();

  assert.equal(lines.length, 12);
  assert.match(String(lines[0]), /^attempt 2 of run r0 of mail failed: Error: no such customer\n +at /);
  assert.match(String(lines[10]), /^further failed attempts of mail: 49;/);
  assert.match(String(lines[11]), /run r59/);
  assert.doesNotMatch(lines.join(), /hunter2/);
  assert.deepEqual(errors, []);
});

test('a closing worker reports the exceptions that it has not logged', async () => {
  const { lines, close } = await setup(throwing);

  await close();

  assert.match(String(lines.at(-1)), /mail: 50;/);
});

const QUIET: readonly (readonly [string, Work, WorkOptions?])[] = [
  ['with logErrors: false', throwing, { logErrors: false }],
  ['for fail()', (_payload, { fail }) => fail('no address')],
  ['for snooze()', (_payload, { snooze }) => snooze('1m')],
  [
    'for an aborted attempt',
    (_payload, { signal }) => new Promise((_resolve, reject) => signal.addEventListener('abort', reject)),
  ],
];
for (const [when, work, options] of QUIET)
  test(`a worker logs nothing ${when}`, async () => {
    const { lines, close } = await setup(work, options);

    await close();

    assert.deepEqual(lines, []);
  });
