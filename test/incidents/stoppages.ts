/** Ways in which work stops. `stop` returns once the first work is late, with the function that repairs the fault. */
import { pass } from '../../src/jobs/runs/stream-ledger.ts';
import { jobNamed } from '../../src/scheduler/state/core/apply-context.ts';
import { at } from '../api/http-transport.ts';
import { newProgress } from '../helpers/stream-progress.ts';
import { FOREVER_MS, MINUTE_MS, type Scene } from './scene.ts';

type Stoppage = readonly [
  title: string,
  shown: string,
  /** All notifications, in order. `+` marks an event that is sent for each run or scheduled time. */
  heard: string,
  stop: (scene: Scene) => Promise<() => unknown>,
];

const MINUTELY = { schedule: '* * * * *' };
/** First due in the scene's first minute. */
const DAILY = { schedule: '30 0 12 * * *' };
const ON_AGENT = { tags: { role: 'a1' } };
const incident = (kind: string) => [kind, `problem ${kind}, resolved ${kind}`] as const;
const UNATTENDED = incident('unattended-backlog');
const BEHIND = incident('growing-backlog');
const SLOW = incident('slow-run');
const UNPLACED = ['unattended-backlog', 'problem unattended-backlog, recovered'] as const;

const QUEUES: readonly Stoppage[] = [
  [
    'a worker dies',
    ...UNATTENDED,
    async (scene) => {
      await scene.queue();
      const worker = scene.worker();
      await scene.pass(0.2);
      worker.mode = 'dead';
      await scene.enqueue(5);
      return () => scene.worker();
    },
  ],
  [
    'no worker was ever deployed',
    ...UNATTENDED,
    async (scene) => {
      await scene.queue();
      await scene.enqueue(1);
      return () => scene.worker();
    },
  ],
  [
    'the workers lack a required tag',
    ...UNATTENDED,
    async (scene) => {
      await scene.queue({ tags: { gpu: 'yes' } });
      scene.worker();
      await scene.enqueue(3);
      return () => scene.worker('working', { tags: { gpu: 'yes' } });
    },
  ],
  [
    "a worker's token expires",
    ...UNATTENDED,
    async (scene) => {
      await scene.queue();
      scene.worker('working', {}, await scene.token({ expires: '1m' }));
      await scene.pass(1.1);
      await scene.enqueue(5);
      return () => scene.worker();
    },
  ],
  [
    "a worker's token is revoked",
    ...UNATTENDED,
    async (scene) => {
      await scene.queue();
      scene.worker('working', {}, await scene.token());
      await scene.pass(0.2);
      await scene.ok('DELETE /v1/tokens/worker');
      await scene.enqueue(5);
      return () => scene.worker();
    },
  ],
  [
    'the runs of a queue schedule have no worker',
    ...UNATTENDED,
    async (scene) => {
      await scene.queue();
      await scene.ok('PUT /v1/queues/work/schedules', { schedules: [{ key: 'acme', ...MINUTELY }] });
      return () => scene.worker();
    },
  ],
  [
    'handlers hang in every slot',
    ...SLOW,
    async (scene) => {
      await scene.queue();
      const worker = scene.worker('hanging');
      await scene.pass(0.2);
      await scene.enqueue(5);
      return () => Object.assign(worker, { mode: 'working' });
    },
  ],
  [
    'a hung handler blocks its concurrency key',
    ...SLOW,
    async (scene) => {
      await scene.queue();
      const worker = scene.worker('hanging');
      await scene.pass(0.2);
      await scene.enqueue(3, { concurrency_key: 'acme' });
      return () => Object.assign(worker, { mode: 'working' });
    },
  ],
  [
    'handlers that used to be quick hang, with no backlog',
    'slow-run',
    'slow, recovered',
    async (scene) => {
      await scene.queue();
      const worker = scene.worker();
      await scene.enqueue(4);
      await scene.pass(0.5);
      worker.mode = 'hanging';
      await scene.enqueue(2);
      return () => Object.assign(worker, { mode: 'working' });
    },
  ],
  [
    'every handler throws',
    ...incident('failing-attempts'),
    async (scene) => {
      await scene.queue();
      const worker = scene.worker('throwing');
      await scene.enqueue(2);
      return () => Object.assign(worker, { mode: 'working' });
    },
  ],
  [
    'every handler snoozes',
    ...incident('snoozed-runs'),
    async (scene) => {
      await scene.queue();
      const worker = scene.worker();
      await scene.enqueue(2);
      await scene.pass(0.5);
      worker.mode = 'snoozing';
      await scene.enqueue(4);
      return () => Object.assign(worker, { mode: 'working' });
    },
  ],
  [
    'a full queue refuses runs, although none waits long',
    ...incident('full-queue'),
    async (scene) => {
      await scene.queue({ max_backlog: 2 });
      scene.worker('working', { slots: 1 });
      scene.activities.add(() => scene.call('POST /v1/jobs/work/runs', { runs: [{}, {}] }));
      return () => scene.worker('working', { slots: 50 });
    },
  ],
  [
    'delayed runs fill a queue, which has refused a run',
    ...incident('full-queue'),
    async (scene) => {
      await scene.queue({ max_backlog: 2 });
      await scene.enqueue(2, { delay: '5h' });
      await scene.call('POST /v1/jobs/work/run?wait=false');
      return () => scene.queue({ max_backlog: 10 });
    },
  ],
  [
    'runs arrive faster than the workers finish them',
    ...BEHIND,
    async (scene) => {
      await scene.queue();
      scene.worker('working', { slots: 1 });
      scene.activities.add(() => scene.enqueue(1));
      return () => scene.worker('working', { slots: 50 });
    },
  ],
  [
    'runs arrive faster than their rate limit allows',
    ...BEHIND,
    async (scene) => {
      await scene.ok('PUT /v1/limits/api?rate=2/minute');
      await scene.queue({ command: 'true', limits: { api: 1 } });
      scene.activities.add(() => scene.enqueue(1));
      return () => scene.ok('PUT /v1/limits/api?rate=none');
    },
  ],
  [
    'a limit is left at zero',
    ...BEHIND,
    async (scene) => {
      await scene.ok('PUT /v1/limits/db?units=0');
      await scene.queue({ command: 'true', limits: { db: 1 } });
      await scene.enqueue(3);
      return () => scene.ok('PUT /v1/limits/db?units=1');
    },
  ],
  [
    'a run fails for good, and is discarded',
    'unretried-failures',
    'failed, resolved unretried-failures',
    async (scene) => {
      scene.failing.add('work');
      await scene.queue({ command: 'true', retries: 0 });
      await scene.enqueue(1);
      return () => scene.ok('POST /v1/queues/work/failures/discard?all=true');
    },
  ],
  [
    'enqueued runs expire before they start',
    ...incident('unretried-failures'),
    async (scene) => {
      await scene.queue({ start_within: '20s' });
      await scene.enqueue(2);
      return () => scene.worker() && scene.ok('POST /v1/queues/work/failures/retry?all=true');
    },
  ],
];

const SCHEDULES: readonly Stoppage[] = [
  [
    'a new job hangs, and forbid skips its times',
    ...SLOW,
    async (scene) => {
      scene.durations.set('work', FOREVER_MS);
      await scene.job({ ...MINUTELY, concurrency: 'forbid' });
      return () => scene.unblock();
    },
  ],
  [
    'a job with a history hangs',
    'slow-run',
    'slow, resolved slow-run',
    async (scene) => {
      await scene.job({ ...MINUTELY, concurrency: 'forbid' });
      await scene.pass(3.5);
      scene.durations.set('work', FOREVER_MS);
      return () => scene.unblock();
    },
  ],
  [
    'a job with a timeout of a day hangs, and skips its times',
    ...SLOW,
    async (scene) => {
      await scene.job({ ...MINUTELY, concurrency: 'forbid', timeout: '24h' });
      await scene.pass(3.5);
      scene.durations.set('work', FOREVER_MS);
      return () => scene.unblock();
    },
  ],
  [
    'a job hangs, and its next run is queued',
    ...SLOW,
    async (scene) => {
      scene.durations.set('work', FOREVER_MS);
      await scene.job({ schedule: '30 */5 * * * *', concurrency: 'queue' });
      return () => scene.unblock();
    },
  ],
  [
    'another job holds a limit',
    'growing-backlog',
    'waiting, recovered',
    async (scene) => {
      await scene.ok('PUT /v1/limits/db?units=1');
      scene.durations.set('holder', FOREVER_MS);
      await scene.job({ limits: { db: 1 } }, 'holder');
      await scene.run('holder');
      await scene.job({ ...DAILY, limits: { db: 1 } });
      return () => scene.unblock('holder');
    },
  ],
  [
    'another job fills every slot',
    'growing-backlog',
    'waiting, recovered',
    async (scene) => {
      scene.durations.set('holder', FOREVER_MS);
      await scene.job(ON_AGENT, 'holder');
      for (let slot = 0; slot < 3; slot += 1) await scene.run('holder');
      await scene.job({ ...DAILY, ...ON_AGENT });
      return () => scene.unblock('holder');
    },
  ],
  [
    "no node has a daily job's tag",
    ...UNPLACED,
    async (scene) => {
      await scene.job({ ...DAILY, tags: { role: 'gone' } });
      return () => scene.job({ ...DAILY, ...ON_AGENT });
    },
  ],
  [
    "no node has a frequent job's tag",
    'missed',
    'missed+, recovered',
    async (scene) => {
      await scene.job({ ...MINUTELY, tags: { role: 'gone' } });
      return () => scene.job({ ...MINUTELY, ...ON_AGENT });
    },
  ],
  [
    'the only agent dies',
    ...UNPLACED,
    async (scene) => {
      await scene.job({ ...DAILY, ...ON_AGENT });
      scene.cluster.crash(scene.cluster.agent);
      return () => scene.cluster.start();
    },
  ],
  [
    'the only agent is left drained',
    'growing-backlog',
    'waiting, recovered',
    async (scene) => {
      await scene.job({ ...DAILY, ...ON_AGENT });
      await scene.ok('POST /v1/nodes/a1/drain');
      return () => scene.ok('POST /v1/nodes/a1/undrain');
    },
  ],
  [
    'an agent dies during a run',
    'failed-run',
    'failed, recovered',
    async (scene) => {
      scene.durations.set('work', MINUTE_MS);
      await scene.job({ ...DAILY, ...ON_AGENT });
      await scene.pass(0.7);
      scene.cluster.crash(scene.cluster.agent);
      return () =>
        scene.cluster
          .start()
          .then(() => scene.pass(0.5))
          .then(() => scene.run());
    },
  ],
  [
    "a job's secret is gone",
    'failed-run',
    'failed, recovered',
    async (scene) => {
      await scene.job({ ...DAILY, env: { PASSWORD: 'secret:db' } });
      return () => scene.job(DAILY).then(() => scene.run());
    },
  ],
  [
    'a command fails every time',
    'failed-run',
    'failed+, recovered',
    async (scene) => {
      scene.failing.add('work');
      await scene.job(MINUTELY);
      return () => scene.failing.clear();
    },
  ],
  [
    'a job pauses itself after a failure',
    'failed-run',
    'failed, recovered',
    async (scene) => {
      scene.failing.add('work');
      await scene.job({ ...MINUTELY, pause_after: 1 });
      return () => scene.failing.delete('work') && scene.ok('POST /v1/jobs/work/resume');
    },
  ],
  [
    'a run misses must_succeed_by',
    'missed-deadline',
    'not-succeeded, recovered',
    async (scene) => {
      scene.durations.set('work', 16 * MINUTE_MS);
      await scene.job({ ...DAILY, must_succeed_by: '1m' });
      return () => {};
    },
  ],
  [
    'a run misses must_start_within',
    'missed-deadline',
    'not-started, recovered',
    async (scene) => {
      await scene.ok('PUT /v1/limits/db?units=0');
      await scene.job({ ...DAILY, limits: { db: 1 }, must_start_within: '1m' });
      return () => scene.ok('PUT /v1/limits/db?units=1');
    },
  ],
];

const WORKFLOWS: readonly Stoppage[] = [
  [
    'an approval is forgotten',
    'pending-approval',
    'waiting, resolved pending-approval',
    async (scene) => {
      const path = await startWorkflow(scene, { approve_within: '24h' });
      return () => scene.ok(`POST ${path}/mark?step=step&as=approved`);
    },
  ],
  [
    'an approval expires',
    'failed-workflow',
    'waiting, missed, resolved failed-workflow',
    async (scene) => {
      const path = await startWorkflow(scene, { approve_within: '1m' });
      return () => scene.ok(`POST ${path}/mark?step=step&as=skipped&reason=unneeded`);
    },
  ],
  [
    'a step fails, and is retried',
    'failed-workflow',
    'failed, recovered',
    async (scene) => {
      scene.failing.add('step');
      const path = await startWorkflow(scene);
      return () => scene.failing.delete('step') && scene.ok(`POST ${path}/retry`);
    },
  ],
  [
    'a step fails, and is marked',
    'failed-workflow',
    'failed, resolved unretried-failures',
    async (scene) => {
      scene.failing.add('step');
      const path = await startWorkflow(scene);
      return () => scene.ok(`POST ${path}/mark?step=step&as=succeeded&reason=done`);
    },
  ],
  [
    "an overlap skips steps in a queue schedule's backfill",
    ...incident('incomplete-backfill'),
    async (scene) => {
      await scene.queue({ command: 'true' });
      await scene.job({ after: 'work', concurrency: 'forbid' }, 'step');
      scene.durations.set('step', 5_000);
      await scene.ok('PUT /v1/queues/work/schedules', { schedules: [{ key: 'acme', schedule: '1-3 12 * * *' }] });
      await scene.ok('POST /v1/jobs/work/disable');
      await scene.pass(3.5);
      await scene.ok('POST /v1/jobs/work/enable');
      await scene.ok('POST /v1/queues/work/schedules/backfill?also=skipped,paused');
      return () => scene.ok('POST /v1/jobs/work/workflows/retry?date=2026-01-01&state=incomplete');
    },
  ],
];

/** There is no NATS on the virtual clock, so these submit what the stream's consumer would report. */
const STREAMS: readonly Stoppage[] = [
  [
    'a stream is deleted',
    ...incident('broken-source'),
    async (scene) => {
      const report = (natsProblem: string | null) =>
        scene.submit({ type: 'note-deliveries', jobs: [{ name: 'work', deliveries: [], natsProblem }] });
      await scene.job({ nats_stream: 'ORDERS' });
      await report('stream not found');
      return () => report(null);
    },
  ],
  [
    'stream messages start no run',
    ...incident('missed-messages'),
    async (scene) => {
      await scene.job({ nats_stream: 'ORDERS' });
      const checkedIndex = jobNamed(scene.cluster.state, 'work')?.modifiedIndex ?? 0;
      const progress = pass(
        newProgress(),
        { sequence: 9, storedMs: 0 },
        { reason: 'unknown', state: 'open', recordedMs: scene.cluster.nowMs },
      );
      await scene.submit({ type: 'note-stream', name: 'work', checkedIndex, afterCursor: null, ...progress });
      return () => scene.ok('POST /v1/jobs/work/ranges/dismiss?range=all');
    },
  ],
];

export const STOPPAGES = [...QUEUES, ...SCHEDULES, ...WORKFLOWS, ...STREAMS];

async function startWorkflow(scene: Scene, step: object = {}) {
  await scene.job();
  await scene.job({ after: 'work', ...step }, 'step');
  return `/v1/workflows/${at(await scene.run(), 'run.workflow')}`;
}
