import assert from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { after } from 'node:test';
import { createPromMetrics } from '../../../src/base/metrics/prom-metrics.ts';
import { PACKET_BYTES_MAX, packetsOf, pushMetrics, type Resolve } from '../../../src/base/metrics/statsd-push.ts';
import { silentLog } from '../../../src/base/telemetry.ts';
import { test } from '../../helpers/slow.ts';

const FORMAT = { node: 's1', tags: null, hasDkronNames: false };

test('lines are batched into packets small enough to avoid fragmentation', () => {
  const lines = Array.from({ length: 500 }, (_, index) => `carillon.s1.fällig_${index}:1|c`);

  const packets = packetsOf([...lines, 'x'.repeat(PACKET_BYTES_MAX + 1)]);

  assert.deepEqual(
    packets.flatMap((packet) => packet?.split('\n') ?? []),
    lines,
  );
  assert.equal(packets.filter((packet) => packet === undefined).length, 1);
  for (const packet of packets) assert.ok(Buffer.byteLength(packet ?? '') <= PACKET_BYTES_MAX);
  assert.ok(packets.length < 15);
});

test('pending metrics are flushed at shutdown', async () => {
  const server = createSocket('udp4');
  after(() => server.close());
  server.bind(0, '127.0.0.1');
  await once(server, 'listening');
  const metrics = createPromMetrics();
  const target = { host: '127.0.0.1', port: server.address().port, format: FORMAT };
  const stop = pushMetrics({
    targets: [target],
    read: () => metrics.text(),
    metrics,
    log: silentLog,
    resolve: resolveToLoopback,
  });
  metrics.count('carillon_late_finishes_total', {}, 4);

  const received = once(server, 'message');
  await stop();

  assert.match(String((await received)[0]), /^carillon\.s1\.late_finishes:4\|c$/m);
  assert.match(await metrics.text(), /^carillon_statsd_packets_total\{outcome="sent"\} 1$/m);
});

test('job status gauges are reset to 0 at shutdown', async () => {
  const server = createSocket('udp4');
  after(() => server.close());
  server.bind(0, '127.0.0.1');
  await once(server, 'listening');
  const metrics = createPromMetrics();
  const target = { host: '127.0.0.1', port: server.address().port, format: FORMAT };
  const stop = pushMetrics({
    targets: [target],
    read: () => metrics.text(),
    metrics,
    log: silentLog,
    resolve: resolveToLoopback,
  });
  metrics.gauge('carillon_job_status', 1, { job_name: 'backup', status: 'failed' });
  const received: string[] = [];
  const gaugeReset = new Promise<void>((resolve) => {
    server.on('message', (packet) => {
      received.push(...String(packet).split('\n'));
      if (received.at(-1)?.endsWith(':0|g') === true) resolve();
    });
  });

  await stop();
  await gaugeReset;

  const status = 'carillon.s1.job_status.backup.failed';
  assert.deepEqual(
    received.filter((line) => line.startsWith(status)),
    [`${status}:1|g`, `${status}:0|g`],
  );
});

test('a push is limited to 2,000 packets, and the rest are counted as dropped', { slow: true }, async () => {
  const server = createSocket('udp4');
  after(() => server.close());
  server.bind(0, '127.0.0.1');
  await once(server, 'listening');
  const metrics = createPromMetrics();
  const series = Array.from(
    { length: 60_000 },
    (_, index) => `carillon_mailbox_depth{actor="${'x'.repeat(20)}${index}"} 1`,
  );
  const read = () => Promise.resolve(`# TYPE carillon_mailbox_depth gauge\n${series.join('\n')}\n`);
  const target = { host: '127.0.0.1', port: server.address().port, format: FORMAT };

  await pushMetrics({ targets: [target], read, metrics, log: silentLog, resolve: resolveToLoopback })();

  const text = await metrics.text();
  assert.match(text, /^carillon_statsd_packets_total\{outcome="sent"\} 2000$/m);
  assert.match(text, /^carillon_statsd_packets_total\{outcome="dropped"\} [1-9]\d+$/m);
});

test('a hanging or failing DNS lookup does not block, and its packets are counted as dropped', async () => {
  const metrics = createPromMetrics();
  const lines: string[] = [];
  const log = { warn: (line: string) => void lines.push(line) };
  const lookups: string[] = [];
  const options = { read: () => metrics.text(), metrics, log };
  const target = { host: 'statsd.invalid', port: 8125, format: FORMAT };
  const stopHangingPush = pushMetrics({ ...options, targets: [target], resolve: (host) => void lookups.push(host) });
  const stopFailingPush = pushMetrics({
    ...options,
    targets: [target],
    resolve: (_host, done) => done(new Error('ENOTFOUND'), '', 0),
  });
  metrics.gauge('carillon_jobs', 1);

  await stopHangingPush();
  await stopFailingPush();

  assert.deepEqual(lookups, ['statsd.invalid']);
  assert.deepEqual(lines, ['cannot send metrics to StatsD: statsd.invalid cannot be resolved: ENOTFOUND']);
  assert.match(await metrics.text(), /^carillon_statsd_packets_total\{outcome="dropped"\} 2$/m);
});

/** Resolves without the network. */
const resolveToLoopback: Resolve = (_host, done) => done(null, '127.0.0.1', 4);
