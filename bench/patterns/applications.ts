/** The queues and workers of a usage pattern, configured alike in Carillon and BullMQ. */
import { importCarillon } from '../queues/open-client.ts';
import { importLibraries } from '../queues/peers.ts';
import type { Endpoint, Payload } from '../queues/queue.ts';
import type { Pattern } from './loads.ts';

export interface HandlerContext {
  readonly attempt: number;
  log(line: string): unknown;
  progress(percent: number): unknown;
}

interface Setup extends Pick<Endpoint, 'library'> {
  readonly url: string;
  readonly names: readonly string[];
  readonly pattern: Pattern;
  readonly handle: (payload: Payload, context: HandlerContext) => Promise<object>;
  readonly onError: (error: unknown) => void;
}

interface Application {
  /** One for each queue. */
  readonly producers: readonly ((payload: Payload) => Promise<unknown>)[];
  /** Waits until the running attempts are recorded. */
  close(): Promise<void>;
}

const SLOTS = 32;
const KEPT_RESULTS = 1_000;
const RETRY_MS = 10;

export async function startCarillon({ url, library, names, pattern, handle, onError }: Setup): Promise<Application> {
  const { connect } = await importCarillon(library);
  const client = await connect(url);
  const settings = { keep_results: KEPT_RESULTS, retries: retriesOf(pattern), retry: { delay: RETRY_MS } };
  const queues = await Promise.all(names.map((name) => client.queue<Payload>(name, settings)));
  const workers = queues.map((queue) =>
    queue.work(handle, { slots: pattern.slots ?? SLOTS, logErrors: false, onError }),
  );
  const method = pattern.awaitsResult ? 'run' : 'enqueue';
  return {
    producers: queues.map((queue) => (payload) => queue[method](payload, pattern.options?.(payload.customer))),
    async close() {
      await Promise.all(workers.map((worker) => worker.close()));
      await client.close();
    },
  };
}

export async function startBullMq({ url, names, pattern, handle, onError }: Setup): Promise<Application> {
  const { Queue, QueueEvents, Worker } = await importLibraries();
  const connection = { url };
  const defaultJobOptions = { removeOnComplete: KEPT_RESULTS, attempts: retriesOf(pattern) + 1, backoff: RETRY_MS };
  const queues = names.map((name) => new Queue(name, { connection, defaultJobOptions }));
  const events = pattern.awaitsResult ? names.map((name) => new QueueEvents(name, { connection })) : [];
  const work: ConstructorParameters<typeof Worker>[1] = (job) =>
    handle(job.data, {
      attempt: job.attemptsMade + 1,
      log: (line) => job.log(line),
      progress: (percent) => job.updateProgress(percent),
    });
  const workers = names.map((name) => new Worker(name, work, { connection, concurrency: pattern.slots ?? SLOTS }));
  const all = [...queues, ...events, ...workers];
  await Promise.all(all.map((client) => client.setMaxListeners(0).on('error', onError).waitUntilReady()));
  return {
    producers: queues.map((queue, index) => async (payload) => {
      const { key, ...options } = pattern.options?.(payload.customer) ?? {};
      const job = await queue.add('order', payload, key === undefined ? options : { ...options, jobId: key });
      return events[index] && job.waitUntilFinished(events[index]);
    }),
    close: async () => void (await Promise.all(all.map((client) => client.close()))),
  };
}

function retriesOf({ fails }: Pattern): number {
  return fails === 'permanently' ? 0 : 3;
}
