/** The commands for missed times of queue schedules, against a real server on a virtual clock. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type OutgoingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { HOUR_MS } from '../../../../src/base/time-units.ts';
import { VirtualCluster } from '../../../api/virtual-cluster.ts';
import { startWithPast } from '../../../helpers/cluster-past.ts';
import { test } from '../../../helpers/slow.ts';
import { carillon } from '../../cli.ts';

async function commandsFor(t: TestContext, cluster: VirtualCluster) {
  const server = createServer(async (request, response) => {
    const { method = '', url = '' } = request;
    const body = await text(request);
    const [reply = assert.fail()] = await cluster.send([
      { method, url, ...(body !== '' && { body: JSON.parse(body) }) },
    ]);
    response
      .writeHead(reply.status, { ...(reply.headers as OutgoingHttpHeaders), connection: 'close' })
      .end(reply.text);
  }).listen(0, '127.0.0.1');
  t.after(() => void server.close());
  await once(server, 'listening');
  const env = { CARILLON_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
  return async (command: string): Promise<string> => {
    const { out, error } = await carillon(command.split(' '), { env });
    return `${out}${error}`;
  };
}

test("the commands report, explain and backfill the times that a queue's schedules have missed", {
  slow: true,
}, async (t) => {
  const cluster = new VirtualCluster(1);
  await startWithPast(cluster);
  const schedules = ['a', 'b', 'c'].map((key) => ({ key, schedule: '30 12 * * *', catch_up: 'none' }));
  await cluster.send([{ method: 'PUT', url: '/v1/queues/mail', body: { timezone: 'UTC', max_backlog: 2 } }]);
  await cluster.send([{ method: 'PUT', url: '/v1/queues/mail/schedules', body: { schedules } }]);
  cluster.crash(cluster.server);
  cluster.jump(2 * HOUR_MS);
  await cluster.start();
  await cluster.runFor(2_000);
  const cli = await commandsFor(t, cluster);

  assert.match(await cli('run failures'), /mail +missed 3 scheduled times/);
  assert.match(await cli('job missed --limit 1'), /KEY.*\nmail +a .*window-passed\n1 of 3/);
  assert.match(await cli('job missed mail --since 1h'), /^the schedules of mail missed 3 times before/);
  assert.match(await cli('job why mail 12:30 --key b'), /^schedule b .*did not run/);
  assert.match(await cli('job backfill --all --missing --dry-run'), /mail {2}c {2}2026-01-01T12:30:00Z/);
  assert.match(await cli('job backfill mail --missing --key B'), /has no schedule/);
  assert.match(
    await cli('job backfill mail --from 2026-01-01T00:00:00Z --to 2026-01-01T13:00:00Z'),
    /^warning: [^\n]*\nnothing to backfill: .*add --missing\n$/,
  );
  assert.match(
    await cli('job backfill mail --missing --key b --detach'),
    /^mail {2}1 run enqueued.*--detach does not apply/s,
  );
  assert.match(await cli('workflow retry --job mail --date 2026-01-01'), /no failed .*--state incomplete/s);
  await cluster.send([{ method: 'POST', url: '/v1/jobs/mail/pause' }]);
  assert.match(await cli('job backfill --all --missing'), /paused and will be skipped/);
  assert.match(await cli('job backfill mail --missing'), /1 run enqueued.*repeat the command/s);
  assert.match(await cli('job missed mail'), /WHY\nmail +c .*\n$/);
});

test('the commands tell open work from repaired work, and report what they skip', { slow: true }, async (t) => {
  const cluster = new VirtualCluster(1);
  await startWithPast(cluster);
  const cli = await commandsFor(t, cluster);
  const send = (method: string, url: string, body: object) => cluster.send([{ method, url, body }]);
  await send('POST', '/v1/jobs', { name: 'bill', command: 'bill', schedule: '0 0 1 6 *', timezone: 'UTC' });
  const backfill = 'job backfill bill --from 2024-05-01T00:00:00Z --to 2024-07-01T00:00:00Z --missing --skipped';
  cluster.fateOf = () => ({ runMs: 0, outcome: 'failed', outputBytes: 0 });
  await cli(backfill);
  assert.match(await cli('queue failures bill'), /does not keep.*carillon run failures/);
  cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });
  await cli(backfill);

  assert.match(await cli(backfill), /skipped 1 time of job bill/);
  assert.doesNotMatch(await cli('queue failures bill'), /does not keep/);
  assert.match(await cli('run list --failed --job bill'), /REPAIR\n.*repaired by \S+\n/);
  assert.match(await cli('run failures'), /bill: 1 already retried, backfilled/);

  await send('PUT', '/v1/queues/mail', { max_backlog: 1 });
  await send('PUT', '/v1/queues/mail/schedules', { schedules: [{ key: 'a', schedule: '@every 1s' }] });
  await cluster.runFor(5_000);
  assert.match(await cli('job missed mail'), /^the schedules of mail are overdue since/);
});

test('times between a backup and its restore are backfilled only with --restored, and once', {
  slow: true,
}, async (t) => {
  const cluster = new VirtualCluster(1);
  await startWithPast(cluster);
  const restored = { backup: 'b', untilMs: Date.parse('2026-01-01T14:00:00Z') };
  cluster.state.meta = { ...cluster.state.meta, restored };
  cluster.replica.patchMeta({ restored });
  const body = { name: 'bill', command: 'bill', schedule: '30 12 * * *', timezone: 'UTC', targets: 1 };
  await cluster.send([{ method: 'POST', url: '/v1/jobs', body }]);
  await cluster.runFor(2_000);
  cluster.crash(cluster.server);
  cluster.jump(2 * HOUR_MS);
  await cluster.start();
  await cluster.runFor(2_000);
  cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });
  const cli = await commandsFor(t, cluster);
  const successes = async (): Promise<number> => JSON.parse(await cli('job get bill --json')).success_count;

  assert.match(await cli('job backfill --all --missing'), /--restored/);
  assert.equal(await successes(), 0);

  for (const _ of ['first', 'repeated']) {
    await cli('job backfill --all --missing --restored');
    assert.equal(await successes(), 1);
  }
});
