/** Keyed schedules in Carillon, BullMQ and JetStream, through their client libraries. */
import { importCarillon } from '../queues/open-client.ts';
import { importLibraries } from '../queues/peers.ts';
import { type Payload, payloadOf } from '../queues/queue.ts';

export interface CustomerSchedule {
  readonly customer: number;
  readonly schedule: string;
  readonly timezone: string;
}

export interface Scheduler {
  save(schedules: readonly CustomerSchedule[]): Promise<unknown>;
  work(handler: (payload: Payload) => void): void;
  close(): Promise<void>;
}

const QUEUE = 'reports';
const SLOTS = 256;

export async function openCarillon(urls: readonly string[], library?: string): Promise<Scheduler> {
  const { connect } = await importCarillon(library);
  const carillon = await connect(urls, { note: () => {} });
  const queue = await carillon.queue<Payload>(QUEUE);
  return {
    save: (schedules) =>
      queue.scheduleMany(
        schedules.map(({ customer, ...timing }) => ({ key: keyOf(customer), payload: payloadOf(customer), ...timing })),
      ),
    work: (handler) => void queue.work(handler, { slots: SLOTS }),
    close: () => carillon.close(),
  };
}

export async function openBullMq([url = '']: readonly string[]): Promise<Scheduler> {
  const { Queue, Worker, Redis } = await importLibraries();
  const connection = new Redis(url, { maxRetriesPerRequest: null });
  const queue = new Queue(QUEUE, { connection });
  let worker: InstanceType<typeof Worker> | undefined;
  return {
    // It has no bulk call, so the requests are pipelined.
    save: (schedules) =>
      Promise.all(
        schedules.map(({ customer, schedule: pattern, timezone: tz }) =>
          queue.upsertJobScheduler(keyOf(customer), { pattern, tz }, { data: payloadOf(customer) }),
        ),
      ),
    work(handler) {
      worker = new Worker(QUEUE, async ({ data }) => handler(data), { connection, concurrency: SLOTS });
    },
    async close() {
      await worker?.close();
      await connection.quit();
    },
  };
}

export async function openJetStream(urls: readonly string[]): Promise<Scheduler> {
  const { connect: connectNats, jetstream, jetstreamManager } = await importLibraries();
  const connection = await connectNats({ servers: [...urls] });
  const client = jetstream(connection, { timeout: 30_000 });
  const { streams, consumers } = await jetstreamManager(connection, { checkAPI: false });
  const [target, name] = ['due', 'workers'];
  await streams.add({
    name: QUEUE,
    subjects: ['schedule.*', target],
    storage: 'file',
    num_replicas: urls.length,
    allow_msg_schedules: true,
  });
  await consumers.add(QUEUE, {
    durable_name: name,
    filter_subject: target,
    ack_policy: 'explicit',
    max_ack_pending: SLOTS,
  });
  const consumer = await client.consumers.get(QUEUE, name);
  return {
    // A schedule is the last message on its own subject. The publishes are pipelined.
    save: (schedules) =>
      Promise.all(
        schedules.map(({ customer, schedule: cron, timezone }) =>
          client.publish(`schedule.${keyOf(customer)}`, JSON.stringify(payloadOf(customer)), {
            schedule: { specification: { cron }, timezone, target },
          }),
        ),
      ),
    work: (handler) =>
      void consumer.consume({
        max_messages: SLOTS,
        callback(message) {
          handler(message.json());
          message.ack();
        },
      }),
    close: () => connection.close(),
  };
}

function keyOf(customer: number): string {
  return `customer-${customer}`;
}

export function dailyAt(dueMs: number, timezone: string): Omit<CustomerSchedule, 'customer'> {
  const time = new Date(dueMs).toLocaleTimeString('en-GB', { timeZone: timezone, hourCycle: 'h23' });
  return { schedule: `${time.split(':').map(Number).reverse().join(' ')} * * *`, timezone };
}
