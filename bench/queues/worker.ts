/** A program that works for a queue. It tells the bench how long each run has waited from submission to start. */
import { type Kind, nowMs, openQueue, type Payload } from './queue.ts';

const TELL_MS = 10;

const [kind = '', urls = '', name = '', backlogName = '', slots = ''] = process.argv.slice(2);
const queue = await openQueue(kind as Kind, urls.split(','), name, 'worker');
const backlog = await openQueue(kind as Kind, urls.split(','), backlogName, 'worker');
let waitedMs: number[] = [];
const handle = ({ submittedMs }: Payload) => void waitedMs.push(nowMs() - submittedMs);
await queue.work(handle, Number(slots));
// The benchmark sends a message once it has filled the backlog.
process.once('message', () => void backlog.work(handle, Number(slots)));
setInterval(() => {
  if (waitedMs.length === 0) return;
  process.send?.(waitedMs);
  waitedMs = [];
}, TELL_MS);
process.once('disconnect', () => process.exit());
process.send?.([]);
