/** The process with the callers and the worker of `payloads`. It reports runs per second, or exits at the first error. */
import { hasSubscriber } from '../../test/helpers/nats-server.ts';
import { pause, waitFor } from '../harness.ts';
import { openClient } from '../queues/open-client.ts';
import { type Endpoint, nowMs, type Payload, payloadOf, type Queue } from '../queues/queue.ts';
import { isAcknowledged } from '../raft/job-put.ts';
import { connectClient } from '../raft/nats-load.ts';
import { orderItems } from './order.ts';

export interface ApplicationSettings {
  readonly endpoint: Endpoint;
  readonly bytes: number;
  /** Null: enqueue through the client library. */
  readonly natsPort: number | null;
  readonly warmUpSeconds: number;
  readonly seconds: number;
}

const QUEUE = 'orders';
const SUBJECT = 'carillon.bench.api.job.run';
const CALLERS = 32;
const SLOTS = 32;
const BACKLOG_MAX = 256;
const KEPT_RESULTS = 1_000;
const WAIT_MS_MAX = 60_000;

process.once('disconnect', () => process.exit());
process.on('uncaughtException', fail);
const { endpoint, bytes, natsPort, warmUpSeconds, seconds } = JSON.parse(process.argv[2] ?? '') as ApplicationSettings;
const items = orderItems(bytes);
const client = await openClient(endpoint);
const queue = await client.create(QUEUE, KEPT_RESULTS);
const submit = natsPort === null ? queue.submit : await natsSubmitter(natsPort);
let [sent, handled, isOver] = [0, 0, false];
// By default, a BullMQ worker does not share its producer's connection.
await (endpoint.kind === 'carillon' ? client : await openClient(endpoint)).work(QUEUE, handle, SLOTS);
const callers = Array.from({ length: CALLERS }, async (): Promise<void> => {
  while (!isOver) await (sent - handled >= BACKLOG_MAX ? pause(2) : submit({ ...payloadOf(sent++), items }));
});
await pause(1_000 * warmUpSeconds);
const [before, startedAtMs] = [handled, nowMs()];
await pause(1_000 * seconds);
// A rate of zero would make the other side's ratio infinite.
if (!(await waitFor(() => handled > before, WAIT_MS_MAX))) fail('no run was handled');
const perSecond = (1_000 * (handled - before)) / (nowMs() - startedAtMs);
isOver = true;
await Promise.all(callers);
await waitFor(() => handled >= sent, WAIT_MS_MAX);
if (handled !== sent) fail(`${handled} of ${sent} runs were handled`);
process.send?.(perSecond);

function handle(payload: Payload): void {
  if (payload?.items?.length !== items.length) fail('the handler received a wrong payload');
  handled += 1;
}

async function natsSubmitter(port: number): Promise<Queue['submit']> {
  const connection = await connectClient({ port, token: '' });
  await waitFor(() => hasSubscriber(connection, SUBJECT), WAIT_MS_MAX);
  return async (payload) => {
    const body = JSON.stringify({ name: QUEUE, wait: false, payload });
    const response = await connection.request(SUBJECT, body, { timeout: WAIT_MS_MAX });
    if (!isAcknowledged(response)) fail(response.string());
  };
}

function fail(reason: unknown): never {
  process.stderr.write(`${reason}\n`);
  process.exit(1);
}
