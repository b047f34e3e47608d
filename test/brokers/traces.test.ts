import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { until } from '../helpers/dev-node.ts';
import { traceFixture } from '../monitoring/telemetry/trace-fixture.ts';
import { type OtelCollector, startOtelCollector } from './otel-collector.ts';

let collector: OtelCollector;
before(async () => {
  collector = await startOtelCollector();
});
after(() => collector.stop());

test("a real collector accepts a run's trace, with its attempt span", async () => {
  const { run, send, warnings, prom } = traceFixture({ endpoint: collector.url });
  run('failed');

  await send();

  assert.deepEqual(warnings, []);
  assert.match(await prom.text(), /^carillon_traces_total\{outcome="sent"\} 1$/m);
  const spans = await until(
    'the spans have arrived',
    async () => (await collector.spans().catch(() => '')) || undefined,
  );
  assert.match(spans, /^ *Name +: backup$/m);
  assert.match(spans, /^ *Name +: backup: attempt 1 on a1$/m);
  assert.match(spans, /service\.name: Str\(carillon\)/);
});
