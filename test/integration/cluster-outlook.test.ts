/** Disk usage and expiry warnings on real servers. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { connect } from '../../src/client/connect.ts';
import { carillon, startDevNode, until } from '../helpers/dev-node.ts';
import { findPromtool } from '../helpers/promtool.ts';
import { request, startForLogins } from '../helpers/token-logins.ts';

test('any server warns about tokens that are used through another one, over HTTP, WebSocket or NATS', async (context) => {
  const { cluster, servers, admin, createToken, logIn, putJob, close } = await startForLogins(['s1', 's2', 's3']);
  context.after(close);
  const urlOf = (name: string): string => cluster.node(name).url;
  const get = (path: string, token: string) =>
    fetch(urlOf('s2') + path, { headers: { Authorization: `Bearer ${token}` } });
  const tokenOf = (name: string) => createToken(name, { role: 'operator', expires: '1h' });
  await putJob({ name: 'mail', executor: 'worker', nats_subjects: ['mail'] });
  await tokenOf('unused');

  await get('/v1/jobs', (await tokenOf('script')).pass);
  await request(await logIn({ ...(await tokenOf('publisher')), servers: servers.slice(2) }), 'mail');
  const client = await connect(urlOf('s3'), { token: (await tokenOf('workers')).pass });
  const queue = await client.queue('mail');
  await new Promise((resolve) => queue.work(resolve));
  await client.close();
  const doctor = await until('all servers report', async () => {
    const { out } = await carillon(['doctor'], { CARILLON_URL: urlOf('s1'), CARILLON_TOKEN: admin });
    return /no report|not checked on|UNKNOWN +expiry/.test(out) ? undefined : out;
  });
  const page = await (await get('/metrics', admin)).text();
  const { stderr } = spawnSync(await findPromtool(), ['check', 'metrics'], { input: page, encoding: 'utf8' });

  assert.match(
    doctor,
    /WARNING +expiry +the token script expires at \S+, the token publisher expires at \S+, the token workers expires at \S+\n/,
  );
  assert.match(page, /^carillon_expiry_timestamp_seconds\{kind="token",name="script"\} \d{10}$/m);
  assert.match(page, /^carillon_expiry_timestamp_seconds\{kind="cluster-certificate",name="s2"\} \d{10}$/m);
  assert.deepEqual(stderr.match(/^\S+/gm), ['carillon_cluster_certificate_days']);
});

test('a server that refuses runs for lack of space names the largest job, but not to a restricted token', async (context) => {
  const first = await startDevNode();
  context.after(() => first.stop());
  for (const name of ['idle', 'mail'])
    await first.call('POST', '/v1/jobs', { body: { name, schedule: '@manually', executor: 'worker' } });
  const client = await connect(first.url);
  const queue = await client.queue('mail');
  await Promise.all(Array.from({ length: 500 }, () => queue.enqueue(randomBytes(3_000).toString('base64'))));
  await client.close();
  const token = (await first.cli('token', 'create', 'team', '--role', 'operator', '--jobs', 'idle')).out.trim();
  await first.stop();

  const node = await startDevNode({ directory: first.directory, args: ['--min-free-mib', '100000000'] });
  context.after(() => node.stop());
  const line = await until('the refusal is logged', async () => /refused with 507.*/.exec(node.log())?.[0]);
  const { out } = await node.cli('cluster', 'disk');
  const restricted = await node.call('GET', '/v1/cluster/disk', { headers: { Authorization: `Bearer ${token}` } });

  assert.match(line, /Largest jobs: mail [12]\.\d MiB, idle /);
  assert.match(out, /free, which is too little\ndata directory: log .*\n\nJOB .*\nmail +[12]\.\d MiB /);
  assert.equal(restricted.status, 403);
  assert.match((await node.cli('doctor')).out, /WARNING +space +disk space runs low on \S+ \(now\)/);
});
