/** Jobs with a past, for tests of statistics and of dropped runs. */
import assert from 'node:assert/strict';
import { DAY_MS } from '../../../src/base/time-units.ts';
import type { Reply } from '../http-transport.ts';
import type { VirtualCluster } from '../virtual-cluster.ts';

export function pastOf(cluster: VirtualCluster) {
  const send = async (method: string, url: string, body?: unknown, headers: Record<string, string> = {}) =>
    (await cluster.send([{ method, url, body, headers }]))[0] as Reply;
  const ok = async (...request: Parameters<typeof send>): Promise<Reply> => {
    const reply = await send(...request);
    assert.ok(reply.status < 300, reply.text);
    return reply;
  };
  return {
    send,
    ok,
    put: (name: string, fields: object = {}) =>
      ok('POST', '/v1/jobs', {
        ...{ name, schedule: '@manually', executor: 'shell', executor_config: { command: 'true' } },
        ...{ timezone: 'Asia/Tokyo', tags: { role: 'a1' }, keep_runs: 2, keep_results_for: '0s', ...fields },
      }),
    /** A number is a success that takes this many seconds. */
    async run(name: string, ...outcomes: readonly (number | 'failed')[]): Promise<void> {
      for (const outcome of outcomes) {
        const runMs = outcome === 'failed' ? 0 : 1_000 * outcome;
        cluster.fateOf = () => ({ runMs, outcome: outcome === 'failed' ? outcome : 'succeeded', outputBytes: 0 });
        await ok('POST', `/v1/jobs/${name}/run?wait=false`);
        await cluster.runFor(runMs + 1_000);
      }
    },
    async skipDays(days: number): Promise<void> {
      cluster.jump(days * DAY_MS);
      await cluster.runFor(10_000);
    },
    /** The UTC date. */
    date: (daysAgo: number): string => new Date(cluster.nowMs - daysAgo * DAY_MS).toISOString().slice(0, 10),
  };
}

/** In the last week, `rollup` has become three times slower, and `import` has begun to fail. `fresh` is new. */
export async function twoWeeks(cluster: VirtualCluster) {
  const past = pastOf(cluster);
  const { put, run, skipDays } = past;
  await put('rollup', { metadata: { team: 'db' } });
  await put('import', { metadata: { team: 'web' } });
  await put('idle', { metadata: { team: 'db' } });
  await skipDays(5);
  await run('rollup', 2, 2);
  await run('import', 8);
  await skipDays(7);
  await put('rollup', { metadata: { team: 'db' }, timeout: '1m' });
  await run('rollup', 4, 8);
  await run('import', 'failed', 8, 'failed', 'failed');
  await skipDays(3);
  await put('fresh');
  await run('rollup', 6);
  await run('fresh', 1, 'failed');
  return past;
}
