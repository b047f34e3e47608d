/** A process with several application instances. Each has its own client, and one worker per queue. */
import { setTimeout as pause } from 'node:timers/promises';
import { openClient } from '../queues/open-client.ts';
import { type Endpoint, type Handler, nowMs } from '../queues/queue.ts';

export interface ApplicationSettings {
  readonly endpoint: Endpoint;
  readonly applications: number;
  readonly queues: readonly string[];
  readonly slots: number;
  readonly workMs: number;
  /** The pause after starting each instance. */
  readonly staggerMs: number;
}

/** The first report is sent when all workers have been started. */
export interface WorkReport {
  readonly started: [run: number, waitedMs: number][];
  readonly finished: number[];
}

const REPORT_MS = 100;

const { endpoint, applications, queues, slots, workMs, staggerMs } = JSON.parse(
  process.argv[2] ?? '',
) as ApplicationSettings;
let report: WorkReport = { started: [], finished: [] };
const handle: Handler = async ({ customer: run, submittedMs }, signal) => {
  report.started.push([run, nowMs() - submittedMs]);
  if (workMs > 0) await pause(workMs);
  if (!signal?.aborted) report.finished.push(run);
};
process.once('disconnect', () => process.exit());
for (let started = 0; started < applications; started += 1) {
  const client = await openClient(endpoint, 'worker');
  await Promise.all(queues.map((queue) => client.work(queue, handle, slots)));
  await pause(staggerMs);
}
setInterval(() => {
  process.send?.(report);
  report = { started: [], finished: [] };
}, REPORT_MS);
