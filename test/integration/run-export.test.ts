/** `run list --format` as a real process, against real servers. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text as readAll } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { Cluster } from '../helpers/cluster.ts';
import { MAIN_COMMAND } from '../helpers/dev-node.ts';

const cluster = await Cluster.start({});
after(() => cluster.close());

async function enqueue(queue: string, length: number, payload: unknown): Promise<string[]> {
  await cluster.call('PUT', `/v1/queues/${queue}`, { body: { keep_runs: 10_000 } });
  const runs = Array.from({ length }, () => ({ payload }));
  const { body } = await cluster.call('POST', `/v1/jobs/${queue}/runs`, { body: { runs }, status: 202 });
  return (body['runs'] as { id: string }[]).map(({ id }) => id);
}

/** The process blocks on its first page until the test reads its output. */
function startExport(url: string, flags: string) {
  const [program, ...args] = MAIN_COMMAND;
  const env = { CARILLON_URL: url, CARILLON_TOKEN: cluster.token, CARILLON_CLUSTER: cluster.name };
  const child = spawn(program, [...args, ...`run list ${flags}`.split(' ')], { env });
  const error = readAll(child.stderr);
  return { stdout: child.stdout, ended: once(child, 'close').then(async ([code]) => ({ code, error: await error })) };
}

const ids = await enqueue('mail', 3_500, 'x'.repeat(200));

test('an export ends quietly when its reader closes the pipe', async () => {
  const { stdout, ended } = startExport(cluster.anyServer.url, '--job mail --payloads --format jsonl');

  await once(stdout, 'readable');
  stdout.destroy();

  assert.deepEqual(await ended, { code: 0, error: '' });
});

test('a payload that NATS cannot carry fails the export, and HTTP delivers it', async () => {
  await cluster.call('PUT', '/v1/jobs/hook', {
    body: { executor: 'worker', webhook_secret: 's'.repeat(32) },
    status: 201,
  });
  const body = { text: 'x'.repeat(3_000_000) };
  await cluster.call('POST', `/v1/hooks/hook?key=${'s'.repeat(32)}`, { body, status: 202 });

  const byNats = startExport(cluster.nats.url, '--job hook --payloads --format jsonl');
  const byHttp = startExport(cluster.anyServer.url, '--job hook --payloads --format jsonl');

  assert.match(await readAll(byNats.stdout), /^\{"error":"the export is incomplete: .* use an HTTP address/);
  assert.equal((await byNats.ended).code, 125);
  assert.deepEqual(JSON.parse(await readAll(byHttp.stdout)).payload, body);
});

test('an export outlasts its server, and has each run once although runs are added and cancelled', async () => {
  const leader = await cluster.leader();
  const urls = [cluster.node(leader), ...cluster.servers.values()].map(({ url }) => url);
  const { stdout, ended } = startExport([...new Set(urls)].join(), '--job mail --payloads --format jsonl');

  await once(stdout, 'readable');
  await enqueue('mail', 10, 'later');
  await cluster.call('POST', '/v1/runs/cancel?job=mail&timeout=50s');
  await cluster.stop(leader, 'SIGKILL');

  const runs = (await readAll(stdout))
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
  assert.equal((await ended).code, 0);
  assert.deepEqual(
    runs.map(({ id }) => id),
    ids.toReversed(),
  );
  // The last page was requested only after the first had been read.
  assert.deepEqual([runs[0].phase, runs.at(-1).phase], ['waiting', 'cancelled']);
});
