/** Admission of many workers at once, as after their server has died. */
import assert from 'node:assert/strict';
import { setImmediate as turn } from 'node:timers/promises';
import { type AdmissionOptions, WorkerAdmission } from '../../../src/api/workers/worker-admission.ts';
import { pauseOn } from '../../../src/base/clock.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { test } from '../../helpers/slow.ts';
import { WorkerCluster } from './worker-cluster.ts';

const WORKERS = 10_000;
const STEP_MS = 50;
const POLL = { name: 'w', jobs: ['mail'], slots: 1, tags: {}, place: null, runs: [], waitMs: 0, isLeaving: false };

/** Returns the idle workers that are admitted within `forMs`, if opening a lease takes `answerMs`. */
async function admitted(
  { answerMs, forMs }: { readonly answerMs: number; readonly forMs: number },
  assignees: AdmissionOptions['assignees'] = async () => new Set(),
): Promise<readonly string[]> {
  const clock = new VirtualClock();
  const admission = new WorkerAdmission({ clock, assignees });
  const nodes: string[] = [];
  for (let worker = 1; worker <= WORKERS; worker += 1)
    void admission.admit(`w${worker}`, false, () => pauseOn(clock, answerMs)).then(() => nodes.push(`w${worker}`));
  await turn();
  for (let ms = 0; ms < forMs; ms += STEP_MS) {
    clock.advance(STEP_MS);
    await turn();
  }
  return nodes;
}

test('10,000 idle workers return within 20 s, also if the cluster takes 100 ms to answer', async () => {
  assert.equal((await admitted({ answerMs: 100, forMs: 20_000 })).length, WORKERS);
});

test('a cluster that takes 500 ms to answer admits fewer than 20 idle workers per second', async () => {
  assert.equal((await admitted({ answerMs: 500, forMs: 11_000 })).length, 200);
});

test('a failed lookup of undelivered attempts is repeated, until no worker is waiting', { slow: true }, async () => {
  let lookups = 0;
  const assignees = async (): Promise<ReadonlySet<string>> => {
    if (++lookups === 1) throw new Error('no leader');
    return new Set(['w1', 'w9000']);
  };

  const nodes = await admitted({ answerMs: 50, forMs: 30_000 }, assignees);

  assert.ok(nodes.slice(2_000, 2_101).includes('w9000'));
  assert.deepEqual([nodes.length, lookups], [WORKERS, 9]);
});

test('a worker whose attempt was not delivered before its server died overtakes the idle workers', {
  slow: true,
}, async () => {
  const fixture = await WorkerCluster.start({ retries: 1, on_lost: 'retry', lease: '30s' });
  const { server } = fixture.cluster;
  const answered: string[] = [];
  const poll = (worker: string): void =>
    void server.running?.work.workers?.call({ ...POLL, worker }).then(() => answered.push(worker));
  poll('assignee');
  await fixture.runFor(2_000);
  await fixture.enqueue(1);
  await fixture.runFor(500);
  fixture.cluster.crash(server);
  await fixture.cluster.start();
  answered.length = 0;

  for (let worker = 0; worker < 2_000; worker += 1) poll(`idle ${worker}`);
  poll('assignee');
  await fixture.until(() => answered.includes('assignee'));

  assert.ok(answered.length < 1_500, `${answered.length} workers went first`);
});

test('admitting idle workers does not force flushes of the state', async () => {
  const fixture = await WorkerCluster.start();
  const { work, progress } = fixture.cluster.server.running ?? assert.fail();
  const storedIndexes = new Set<number | undefined>();

  for (let worker = 0; worker < 10; worker += 1) {
    await fixture.cluster.settled(work.workers?.call({ ...POLL, worker: String(worker) }) ?? assert.fail());
    await fixture.runFor(STEP_MS);
    storedIndexes.add(progress()?.storedIndex);
  }

  assert.ok(storedIndexes.size <= 2, `${storedIndexes.size} flushes`);
});
