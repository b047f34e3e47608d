/** Situations that resemble stopped work, but send nothing to a default Slack receiver. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { at } from '../api/http-transport.ts';
import { BOTH_RECEIVERS, MINUTE_MS, Scene } from './scene.ts';

const MINUTELY = { schedule: '* * * * *' };

const SITUATIONS: Record<string, (scene: Scene) => Promise<unknown>> = {
  async 'a rolling restart'(scene) {
    const { cluster } = scene;
    await scene.job(MINUTELY);
    for (const node of [...cluster.servers, cluster.agent]) {
      await scene.pass(1);
      if (node === cluster.server) await cluster.failOver();
      else cluster.crash(node);
      await cluster.start();
    }
  },
  async 'a worker deployment with a gap of a minute'(scene) {
    await scene.queue();
    const worker = scene.worker('working', { slots: 8 });
    scene.activities.add(() => scene.enqueue(1));
    await scene.pass(1);
    worker.mode = 'dead';
    await scene.pass(1);
    scene.worker('working', { slots: 8 });
  },
  async 'a worker deployment while an old backlog drains'(scene) {
    await scene.queue();
    const worker = scene.worker();
    await scene.enqueue(70);
    await scene.pass(2);
    worker.mode = 'dead';
    await scene.pass(0.9);
    scene.worker();
  },
  async 'scaling workers up from zero'(scene) {
    await scene.queue();
    await scene.enqueue(5);
    await scene.pass(1.5);
    scene.worker();
  },
  async 'a paused schedule with a deadline'(scene) {
    await scene.job({ ...MINUTELY, must_succeed_by: '2m' });
    await scene.ok('POST /v1/jobs/work/pause?until=12m');
  },
  async 'a paused queue with a backlog'(scene) {
    await scene.queue();
    scene.worker();
    await scene.ok('POST /v1/jobs/work/pause?until=12m');
    await scene.enqueue(30);
  },
  async 'a rate-limited backlog that drains'(scene) {
    await drainAt(scene, '5/minute');
  },
  async 'a backlog that drains in hourly bursts'(scene) {
    await drainAt(scene, '20/hour');
  },
  async 'a backlog that drains at its key_rate'(scene) {
    await scene.queue({ command: 'true', key_rate: '2/minute' });
    await scene.enqueue(200, { concurrency_key: 'acme' });
  },
  async 'a burst that takes twelve minutes to drain'(scene) {
    scene.durations.set('work', MINUTE_MS / 2);
    await scene.queue({ command: 'true' });
    await scene.enqueue(144);
  },
  async 'a backlog that takes forty minutes to drain'(scene) {
    scene.durations.set('work', MINUTE_MS);
    await scene.queue({ command: 'true' });
    await scene.enqueue(240);
    await scene.pass(11);
    assert.deepEqual(await scene.shown(), ['growing-backlog']);
  },
  async 'a burst that fills a queue for a moment'(scene) {
    await scene.queue({ max_backlog: 2 });
    await scene.enqueue(2);
    assert.ok((await scene.call('POST /v1/jobs/work/run?wait=false')).status >= 400);
    scene.worker();
  },
  async 'a single run that polls by snoozing'(scene) {
    await scene.queue();
    const worker = scene.worker('snoozing');
    await scene.enqueue(1);
    await scene.pass(13);
    worker.mode = 'working';
  },
  async 'a nightly job that always takes three hours'(scene) {
    // The clock skips most of each run, and of each day.
    scene.durations.set('work', 3 * MINUTE_MS);
    await scene.job({ schedule: '30 0 12 * * *', concurrency: 'forbid' });
    const startMs = scene.cluster.nowMs;
    for (let night = 0; night < 5; night += 1) {
      scene.cluster.jump(startMs + night * 1_440 * MINUTE_MS - scene.cluster.nowMs);
      await scene.pass(1);
      scene.cluster.jump(177 * MINUTE_MS);
      await scene.pass(3);
    }
    assert.equal(at(await scene.ok('GET /v1/jobs/work'), 'success_count'), 5);
  },
  async 'a job that always overlaps its next times'(scene) {
    scene.durations.set('work', 12 * MINUTE_MS);
    await scene.job();
    await scene.run();
    await scene.pass(12.5);
    await scene.job({ ...MINUTELY, concurrency: 'forbid' });
  },
  async 'a run that is delayed, while no worker is running'(scene) {
    await scene.queue();
    await scene.enqueue(3, { delay: '13m' });
    await scene.pass(12.5);
    scene.worker();
  },
  async 'a brief outage that retries overcome'(scene) {
    scene.failing.add('work');
    await scene.queue({ command: 'true' });
    await scene.enqueue(10);
    await scene.pass(0.4);
    scene.failing.clear();
  },
};

for (const [title, begin] of Object.entries(SITUATIONS))
  test(`${title} sends nothing`, async () => {
    const scene = await Scene.start({ receivers: BOTH_RECEIVERS, moreServers: title === 'a rolling restart' ? 2 : 0 });

    await begin(scene);
    await scene.pass(16);

    assert.deepEqual([scene.heard(), scene.reports()], [[], []]);
    assert.ok(Number(at(await scene.ok('GET /v1/jobs/work'), 'success_count')) > 0, 'no work was done');
  });

async function drainAt(scene: Scene, rate: string) {
  await scene.ok(`PUT /v1/limits/api?rate=${rate}`);
  await scene.queue({ command: 'true', limits: { api: 1 } });
  await scene.enqueue(300);
  await scene.pass(11);
  assert.deepEqual(await scene.shown(), ['growing-backlog']);
}
