/** The same work for each queue, by the client library that its programs use. */
import { pathToFileURL } from 'node:url';
import { connect } from '../../src/client/connect.ts';
import { CLIENTS_FILE } from './clients.ts';

/** What a program gives to its worker. */
export interface Payload {
  readonly customer: number;
  readonly template: string;
  /** By `nowMs`. */
  readonly submittedMs: number;
}

export interface Queue {
  /** Fulfilled once the run is stored durably. */
  submit(payload: Payload): Promise<unknown>;
  /** Submits all runs in one call. Delayed runs are due in three days. */
  submitMany(payloads: readonly Payload[], due: 'now' | 'delayed'): Promise<unknown>;
  /** Begins to work, `slots` runs at a time. */
  work(work: (payload: Payload) => void, slots: number): Promise<void>;
  close(): Promise<void>;
}

type Role = 'producer' | 'worker';

export type Kind = 'carillon' | 'bullmq' | 'pg-boss';

/** Creates the queue unless it exists. Each call returns a client instance with connections of its own. */
export function openQueue(kind: Kind, urls: readonly string[], name: string, role: Role = 'producer'): Promise<Queue> {
  return OPEN[kind](urls, name, role);
}

/** The same clock in all processes of this machine. */
export function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

export function payloadOf(customer: number): Payload {
  return { customer, template: 'reminder', submittedMs: nowMs() };
}

const DELAY_DAYS = 3;
const DELAY_MS = DELAY_DAYS * 86_400_000;

const OPEN: Readonly<Record<Kind, (urls: readonly string[], name: string, role: Role) => Promise<Queue>>> = {
  async carillon(urls, name) {
    const carillon = await connect(urls);
    const queue = await carillon.queue(name);
    const workers: Closing[] = [];
    return {
      submit: (payload) => queue.enqueue(payload),
      submitMany: (payloads, due) => {
        const delay = due === 'now' ? {} : { delay: `${DELAY_DAYS}d` };
        return queue.enqueueMany(payloads.map((payload) => ({ payload, ...delay })));
      },
      async work(work, slots) {
        workers.push(queue.work((payload) => work(payload as Payload), { slots }));
      },
      async close() {
        await Promise.all(workers.map((worker) => worker.close()));
        await carillon.close();
      },
    };
  },

  async bullmq([url = ''], name) {
    const { Queue: BullQueue, Worker } = await importClients();
    const { hostname: host, port } = new URL(url);
    const connection = { host, port: Number(port), maxRetriesPerRequest: null };
    const queue = new BullQueue(name, { connection });
    const workers: Closing[] = [];
    return {
      submit: (payload) => queue.add('remind', payload),
      submitMany: (payloads, due) => {
        const opts = due === 'now' ? {} : { delay: DELAY_MS };
        return queue.addBulk(payloads.map((data) => ({ name: 'remind', data, opts })));
      },
      async work(work, concurrency) {
        workers.push(new Worker(name, async ({ data }) => work(data), { connection, concurrency }));
      },
      async close() {
        for (const one of [...workers, queue]) await one.close();
      },
    };
  },

  async 'pg-boss'([url = ''], name, role) {
    const { PgBoss } = await importClients();
    // Workers hear of a job at once, instead of asking each half second. Producers neither listen nor do maintenance.
    const settings = role === 'worker' ? { useListenNotify: true } : { supervise: false, schedule: false };
    const boss = new PgBoss({ connectionString: url, ...settings });
    boss.on('error', () => {});
    await boss.start();
    await boss.createQueue(name, { notify: true });
    return {
      submit: (payload) => boss.send(name, payload),
      submitMany: (payloads, due) => {
        const delay = due === 'now' ? {} : { startAfter: new Date(Date.now() + DELAY_MS) };
        return boss.insert(
          name,
          payloads.map((data) => ({ data, ...delay })),
        );
      },
      async work(work, batchSize) {
        const options = { batchSize, burstWhenBatchFull: true, pollingIntervalSeconds: 0.5 };
        await boss.work(name, options, async (jobs) => {
          for (const { data } of jobs) work(data);
        });
      },
      close: () => boss.stop({ graceful: false }),
    };
  },
};

interface Closing {
  close(): Promise<unknown>;
}

/** As much of the packages as is used here: they are no dependencies of Carillon. */
interface Clients {
  readonly Queue: new (
    name: string,
    options: object,
  ) => Closing & {
    add(name: string, data: Payload): Promise<unknown>;
    addBulk(jobs: readonly object[]): Promise<unknown>;
  };
  readonly Worker: new (
    name: string,
    work: (job: { readonly data: Payload }) => Promise<void>,
    options: object,
  ) => Closing;
  readonly PgBoss: new (
    options: object,
  ) => {
    on(event: 'error', hear: (error: Error) => void): void;
    start(): Promise<unknown>;
    createQueue(name: string, options: object): Promise<void>;
    send(name: string, data: Payload): Promise<unknown>;
    insert(name: string, jobs: readonly object[]): Promise<unknown>;
    work(name: string, options: object, work: (jobs: readonly { data: Payload }[]) => Promise<void>): Promise<unknown>;
    stop(options: object): Promise<void>;
  };
}

async function importClients(): Promise<Clients> {
  return (await import(pathToFileURL(CLIENTS_FILE).href)) as Clients;
}
