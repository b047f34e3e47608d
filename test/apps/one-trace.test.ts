/** One trace from a TypeScript producer through the server to a worker, with the real OpenTelemetry SDKs. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Span } from '../../src/monitoring/telemetry/run-spans.ts';
import { runProgram } from '../clients/programs.ts';
import { startDevNode, until } from '../helpers/dev-node.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { nodeEnvironment, startProgram } from './node-environment.ts';
import { pythonEnvironment } from './python-environment.ts';

/** Two concurrent requests, whose enqueues the client batches. Also runs a worker for `sms`, whose first attempt fails. */
const PRODUCER = `
import * as api from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { CompositePropagator, W3CBaggagePropagator, W3CTraceContextPropagator } from '@opentelemetry/core';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-http';
import { BatchSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { createClient, openTelemetry } from '@carillon/client';

const provider = new TracerProvider({ spanProcessors: [new BatchSpanProcessor({ exporter: new OTLPTraceExporter() })] });
api.trace.setGlobalTracerProvider(provider);
api.context.setGlobalContextManager(new AsyncLocalStorageContextManager());
const propagators = [new W3CTraceContextPropagator(), new W3CBaggagePropagator()];
api.propagation.setGlobalPropagator(new CompositePropagator({ propagators }));
const tracer = api.trace.getTracer('shop');
const carillon = createClient(undefined, { middleware: [openTelemetry(api)] });
(await carillon.queue('sms', { retries: 1, retry: { delay: 1 } })).work((_payload, { isLastAttempt }) => {
  if (!isLastAttempt) throw new Error('no signal');
  tracer.startSpan('deliver').end();
  return api.propagation.getActiveBaggage()?.getEntry('tenant')?.value;
});
const queue = await carillon.queue(process.argv[2]);
const requests = ['acme', 'globex'].map((value) => {
  const context = api.propagation.setBaggage(api.ROOT_CONTEXT, api.propagation.createBaggage({ tenant: { value } }));
  return tracer.startActiveSpan('sign up', {}, context, async (span) => {
    const id = await queue.enqueue(1, { delay: 200 });
    span.end();
    return { traceId: span.spanContext().traceId, tenant: await queue.result(id, { timeout: '1m' }) };
  });
});
console.log(JSON.stringify(await Promise.all(requests)));
await carillon.close();
await provider.shutdown();
`;

/** Python's OTLP exporter sends Protobuf, so this one posts the SDK's spans as JSON. */
const WORKER = `
import json, os, threading, urllib.request
import carillon
from carillon.otel import OpenTelemetry
from opentelemetry import baggage, trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor, SpanExporter, SpanExportResult

class Exporter(SpanExporter):
    def export(self, spans):
        items = [
            {"name": span.name, "traceId": f"{span.context.trace_id:032x}", "spanId": f"{span.context.span_id:016x}",
             "parentSpanId": f"{span.parent.span_id:016x}", "status": {"code": span.status.status_code.value}}
            for span in spans
        ]
        body = json.dumps({"resourceSpans": [{"scopeSpans": [{"spans": items}]}]}).encode()
        urllib.request.urlopen(os.environ["OTEL_EXPORTER_OTLP_ENDPOINT"], body).close()
        return SpanExportResult.SUCCESS

provider = TracerProvider()
provider.add_span_processor(SimpleSpanProcessor(Exporter()))
trace.set_tracer_provider(provider)

def send(payload, context):
    with trace.get_tracer("shop").start_as_current_span("deliver"):
        return baggage.get_baggage("tenant")

carillon.Client(middleware=[OpenTelemetry()]).queue("mail").work(send)
threading.Event().wait()
`;

const bin = await pythonEnvironment('trace-python', ['opentelemetry-sdk==1.46.2']);
const cwd = await nodeEnvironment('trace-node', {
  '@nats-io/transport-node': '3.5.0',
  '@opentelemetry/api': '1.10.0',
  '@opentelemetry/context-async-hooks': '3.2.0',
  '@opentelemetry/core': '3.2.0',
  '@opentelemetry/exporter-trace-otlp-http': '0.303.0',
  '@opentelemetry/sdk-trace': '3.2.0',
});
const compilerOptions = { strict: true, skipLibCheck: true, module: 'nodenext', target: 'es2022', types: ['node'] };
await writeFile(join(cwd, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: ['producer.mts'] }));
await writeFile(join(cwd, 'producer.mts'), PRODUCER);
await runProgram([process.execPath, join(projectRoot(), 'node_modules/typescript/bin/tsc')], { cwd });

const spans = new Map<string, Span>();
const collector = createServer(async (request, response) => {
  const { resourceSpans } = JSON.parse(Buffer.concat(await request.toArray()).toString());
  for (const scope of resourceSpans[0].scopeSpans) for (const span of scope.spans) spans.set(span.spanId, span);
  response.end('{}');
});
await once(collector.listen(0, '127.0.0.1').unref(), 'listening');
const tracingEnvironment = {
  OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`,
};
const nats = await startNatsServer();
after(() => nats.stop());
const node = await startDevNode({ args: ['--nats-url', nats.url], environment: tracingEnvironment });
startWorker(node.url);

for (const [transport, url] of Object.entries({ HTTP: node.url, NATS: nats.url })) {
  test(`over ${transport}, each caller's trace continues through the queue wait span into the Python handler`, async () => {
    const traces = await assertTraces(url, 'mail', [
      'sign up',
      '  send mail',
      '    mail',
      '      mail: attempt 1',
      '        process mail',
      '          deliver',
      '      mail: wait',
    ]);

    for (const wait of traces.flat().filter(({ name }) => name === 'mail: wait'))
      assert.ok(BigInt(wait.endTimeUnixNano) - BigInt(wait.startTimeUnixNano) >= 200_000_000n);
  });
}

test("a TypeScript handler gets one span per attempt, which records the attempt's error", async () => {
  await assertTraces(nats.url, 'sms', [
    'sign up',
    '  send sms',
    '    sms',
    '      sms: attempt 1 (no signal)',
    '        process sms (no signal)',
    '      sms: attempt 2',
    '        process sms',
    '          deliver',
    '      sms: wait',
  ]);
});

test("if the server exports no spans, the handler's span is a child of the caller's", async () => {
  const { url } = await startDevNode();
  startWorker(url);

  await assertTraces(url, 'mail', ['sign up', '  send mail', '    process mail', '      deliver']);
});

function startWorker(url: string): void {
  startProgram([join(bin, 'python'), '-c', WORKER], { environment: { ...tracingEnvironment, CARILLON_URL: url } });
}

async function assertTraces(url: string, queue: string, tree: readonly string[]): Promise<readonly Span[][]> {
  const environment = { ...tracingEnvironment, CARILLON_URL: url };
  const { out } = await runProgram([process.execPath, 'producer.mjs', queue], { cwd, environment });
  const requests = JSON.parse(out) as readonly { readonly traceId: string; readonly tenant: string }[];
  const traces = await until('all spans have arrived', async () => {
    const found = requests.map(({ traceId }) => [...spans.values()].filter((span) => span.traceId === traceId));
    return found.every(({ length }) => length >= tree.length) ? found : undefined;
  });
  assert.deepEqual(
    requests.map(({ tenant }) => tenant),
    ['acme', 'globex'],
  );
  for (const trace of traces) assert.deepEqual(linesOf(trace), tree);
  return traces;
}

function linesOf(trace: readonly Span[], parent?: string): readonly string[] {
  return trace
    .filter(({ parentSpanId }) => parentSpanId === parent)
    .toSorted((left, right) => left.name.localeCompare(right.name))
    .flatMap(({ name, spanId, status }) => [
      name.replace(/ on .*/, '') + (status.code === 2 ? ` (${status.message})` : ''),
      ...linesOf(trace, spanId).map((line) => `  ${line}`),
    ]);
}
