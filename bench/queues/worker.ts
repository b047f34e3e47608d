/** The worker process of the queue comparison. It reports how long each run waited between enqueue and start. */
import { openClient } from './open-client.ts';
import { type Endpoint, nowMs, type Payload } from './queue.ts';

const REPORT_MS = 10;
const SLOTS = 32;

const client = await openClient(JSON.parse(process.argv[2] ?? '') as Endpoint, 'worker');
let waitedMs: number[] = [];
const handle = ({ submittedMs }: Payload): void => void waitedMs.push(nowMs() - submittedMs);
process.on('message', (queue: string) => void client.work(queue, handle, SLOTS));
setInterval(() => {
  if (waitedMs.length === 0) return;
  process.send?.(waitedMs);
  waitedMs = [];
}, REPORT_MS);
process.once('disconnect', () => process.exit());
process.send?.([]);
