/** The commands for missed times of queue schedules, against a real server on a virtual clock. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type OutgoingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { HOUR_MS } from '../../../../src/base/time-units.ts';
import { VirtualCluster } from '../../../api/virtual-cluster.ts';
import { test } from '../../../helpers/slow.ts';
import { carillon } from '../../cli.ts';

test("the commands report, explain and backfill the times that a queue's schedules have missed", {
  slow: true,
}, async (t) => {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const schedules = ['a', 'b', 'c'].map((key) => ({ key, schedule: '30 12 * * *', catch_up: 'none' }));
  await cluster.send([{ method: 'PUT', url: '/v1/queues/mail', body: { timezone: 'UTC', max_backlog: 2 } }]);
  await cluster.send([{ method: 'PUT', url: '/v1/queues/mail/schedules', body: { schedules } }]);
  cluster.crash(cluster.server);
  cluster.jump(2 * HOUR_MS);
  await cluster.start();
  await cluster.runFor(2_000);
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
  const cli = async (command: string): Promise<string> => {
    const { out, error } = await carillon(command.split(' '), { env });
    return `${out}${error}`;
  };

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
