import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Span } from '../../src/monitoring/telemetry/run-spans.ts';
import { startDevNode, until } from '../helpers/dev-node.ts';

test('shell, http and function jobs get a traceparent, and the collector gets the matching span', async () => {
  const headers: (string | undefined)[] = [];
  const spans: Span[] = [];
  const web = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray()).toString();
    if (request.url === '/v1/traces') spans.push(...JSON.parse(body).resourceSpans[0].scopeSpans[0].spans);
    else headers.push(request.headers['traceparent'] as string | undefined);
    response.end('{}');
  });
  await new Promise<void>((resolve) => web.listen(0, '127.0.0.1', resolve));
  after(() => web.close());
  const url = `http://127.0.0.1:${(web.address() as AddressInfo).port}`;
  const functions = await mkdtemp(join(tmpdir(), 'carillon-functions-'));
  after(() => rm(functions, { recursive: true }));
  await writeFile(join(functions, 'own.mjs'), 'export default (_input, { log, traceparent }) => log(traceparent);');
  const environment = { OTEL_EXPORTER_OTLP_ENDPOINT: url };
  const node = await startDevNode({ args: ['--functions-dir', functions], environment });
  const outputOf = async (name: string, job: object) => {
    await node.call('POST', '/v1/jobs', { body: { name, schedule: '@manually', ...job } });
    await node.call('POST', `/v1/jobs/${name}/run`);
    const { items } = await node.call('GET', `/v1/jobs/${name}/executions`);
    return String(items[0]?.['output']).trim();
  };

  const traceparents = [
    await outputOf('shell', { command: 'echo $TRACEPARENT' }),
    await outputOf('function', { executor: 'function', executor_config: { module: 'own.mjs' } }),
  ];
  await outputOf('http', { executor: 'http', executor_config: { method: 'GET', url } });
  const all = await until('the traces have arrived', async () => (spans.length >= 6 ? spans : undefined));
  await node.stop();

  const parents = all.filter((span) => span.parentSpanId !== undefined).map((s) => `00-${s.traceId}-${s.spanId}-01`);
  assert.deepEqual([...traceparents, ...headers].toSorted(), [...new Set(parents)].toSorted());
});
