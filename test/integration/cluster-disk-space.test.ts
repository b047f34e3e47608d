/** Servers with low disk space, simulated by a threshold that no disk meets. */
import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { Cluster } from '../helpers/cluster.ts';
import { carillon, until } from '../helpers/dev-node.ts';

const LOW_DISK = ['--min-free-mib', '100000000'];
const TICK = { name: 'tick', schedule: '* * * * * *', command: 'true' };
const JOB = { name: 'new', schedule: '@manually', command: 'true' };
const ON_FULL_AGENT = { name: 'on-full', schedule: '@manually', command: 'true', tags: { disk: 'full' } };

test('a full disk on one server has no effect, but full disks on a majority reject jobs and shed runs until space is freed', async () => {
  const cluster = await Cluster.create();
  await Promise.all(['s1', 's2', 's3'].map((name) => cluster.startServer(name, name === 's1' ? LOW_DISK : [])));
  await cluster.startAgent('a1');
  await cluster.call('POST', '/v1/jobs', { body: TICK, status: 201 });
  const fires = async () => (await cluster.call('GET', '/v1/jobs/tick/fires')).text;
  await until('a scheduled run has started', async () => (/"outcome":"ran"/.test(await fires()) ? true : undefined));
  const ready = await cluster.servers.get('s1')?.call('GET', '/readyz?verbose');
  assert.match(ready?.text ?? '', /^\[\+\] disk ok: [0-9]+ MiB free, no work starts here$/m);
  const health = await cluster.servers.get('s1')?.cli('health');
  assert.deepEqual([health?.code, health?.out], [0, 'healthy\n']);
  assert.match(health?.error ?? '', /warning: disk: [0-9]+ MiB free, no work starts here$/m);

  await cluster.call('POST', '/v1/cluster/transfer?to=s1').catch(() => {});
  await until('the full server has stepped down', async () => ((await cluster.leader()) === 's1' ? undefined : true));

  await cluster.startAgent('a2', ['--tag', 'disk=full', ...LOW_DISK]);
  await cluster.call('POST', '/v1/jobs', { body: ON_FULL_AGENT, status: 201 });
  await until('a run is rejected, and the error names the full node', async () => {
    const { text } = await cluster.call('POST', '/v1/jobs/on-full', { status: 404 });
    return text.includes('their disks are nearly full: make room on a2') ? true : undefined;
  });

  await cluster.stop('s2');
  await cluster.startServer('s2', LOW_DISK);
  let tries = 0;
  const refusals = await until('every server refuses a new job', async () => {
    tries += 1;
    const call = { body: { ...JOB, name: `new-${tries}` }, timeoutMs: 20_000 };
    const replies = await Promise.all(
      [...cluster.servers.values()].map((server) => server.call('POST', '/v1/jobs', call)),
    );
    // While s2 was down it also counted as full, but was not named.
    return replies.every(({ status, text }) => status === 507 && text.includes('s2: ')) ? replies : undefined;
  });
  for (const { body } of refusals) {
    assert.equal(body['code'], 'storage-low');
    assert.match(String(body['detail']), /free: s1: [0-9]+ MiB, s2: [0-9]+ MiB\)/);
  }
  await cluster.call('POST', '/v1/jobs', { body: { ...TICK, keep_runs: 1 }, status: 201 });
  const overNats = ['job', 'run', 'tick', '--cluster', cluster.name, '--url', cluster.nats.url];
  const run = await until('the server responds over NATS', async () => {
    const result = await carillon(overNats);
    return result.error.includes('no job is added, enabled or run') ? result : undefined;
  });
  assert.equal(run.code, 125);
  await until('scheduled runs are shed', async () => (/"reason":"shed"/.test(await fires()) ? true : undefined));
  await cluster.call('DELETE', '/v1/jobs/on-full');

  await cluster.stop('s2');
  await cluster.startServer('s2', []);
  await until('jobs are accepted again', async () => {
    const { status } = await cluster.anyServer.call('POST', '/v1/jobs', { body: JOB, timeoutMs: 20_000 });
    return status === 201 ? true : undefined;
  });
  await until('runs are accepted again', async () => {
    const { status } = await cluster.anyServer.call('POST', '/v1/jobs/new/run', { timeoutMs: 20_000 });
    return status < 300 ? true : undefined;
  });
  await cluster.close();
});

test('an agent with a full disk is reported as that, and frees the output of a job deleted while it was down', async (context) => {
  const cluster = await Cluster.start({ agents: { a1: 'disk=full' } });
  context.after(() => cluster.close());
  const untilText = (path: string, text: string) =>
    until(`${path} has "${text}"`, async () => (await cluster.call('GET', path)).text.includes(text) || undefined);
  const kept = join(await cluster.directoryOf('a1'), 'kept');
  const dump = { command: 'seq 100000', keep_output: 1_000_000, tags: { disk: 'full' } };
  const enqueue = (name: string) =>
    cluster.call('POST', `/v1/jobs/${name}/runs`, { body: { runs: [{}] }, status: 202 });
  for (const name of ['deleted', 'dump']) {
    await cluster.call('PUT', `/v1/queues/${name}`, { body: dump });
    await enqueue(name);
    await untilText(`/v1/runs?job=${name}`, '"state":"succeeded"');
  }
  assert.equal((await readdir(kept)).length, 2);
  await cluster.stop('a1');
  await cluster.call('DELETE', '/v1/jobs/deleted');
  await cluster.call('POST', '/v1/jobs', { body: { ...TICK, tags: dump.tags }, status: 201 });

  await cluster.startAgent('a1', ['--tag', 'disk=full', ...LOW_DISK]);

  await untilText('/v1/runs?job=tick', 'waits for a node with free disk space: 1 node matched, 1 with a full disk');
  await untilText('/v1/runs?job=tick', 'no node had free disk space for it in time');
  assert.match((await cluster.anyServer.cli('cluster', 'members')).out, /^a1 .*alive, disk full/m);
  await until('one output is left', async () => (await readdir(kept)).length === 1 || undefined);
});
