/** Adapters for the client libraries of BullMQ, pg-boss and NATS JetStream. */
import type { EventEmitter } from 'node:events';
import { pathToFileURL } from 'node:url';
import { CLIENTS_FILE } from './clients.ts';
import { type Client, DELAY_MS, type Endpoint, type Payload, type Role } from './queue.ts';
import { type RedisConnection, waitForReplica } from './replica-wait.ts';

export async function openBullMq({ urls: [url = '', ...replicas] }: Endpoint): Promise<Client> {
  const { Queue, Worker, Redis } = await importLibraries();
  // Each worker adds a blocking connection of its own.
  const connection = new Redis(url, { maxRetriesPerRequest: null });
  if (replicas.length > 0) waitForReplica(connection);
  return {
    async create(name, keptResults) {
      const retention = keptResults === undefined ? {} : { defaultJobOptions: { removeOnComplete: keptResults } };
      const queue = new Queue(name, { connection, ...retention });
      await queue.waitUntilReady();
      return {
        submit: (payload) => queue.add('remind', payload),
        submitMany: (payloads, due) => {
          const opts = due === 'now' ? {} : { delay: DELAY_MS };
          return queue.addBulk(payloads.map((data) => ({ name: 'remind', data, opts })));
        },
        countResults: () => queue.getCompletedCount(),
      };
    },
    async work(name, handler, concurrency) {
      await new Worker(name, async ({ data }) => handler(data), { connection, concurrency }).waitUntilReady();
    },
    close: async () => void (await connection.quit()),
  };
}

export async function openPgBoss({ urls: [url = ''] }: Endpoint, role: Role): Promise<Client> {
  const { PgBoss } = await importLibraries();
  // Workers are notified at once, instead of polling twice a second. Producers neither listen nor do maintenance.
  const settings = role === 'worker' ? { useListenNotify: true } : { supervise: false, schedule: false };
  const boss = new PgBoss({ connectionString: url, ...settings });
  boss.on('error', () => {});
  await boss.start();
  return {
    async create(name) {
      await boss.createQueue(name, { notify: true });
      return {
        submit: (payload) => boss.send(name, payload),
        submitMany: (payloads, due) => {
          const delay = due === 'now' ? {} : { startAfter: new Date(Date.now() + DELAY_MS) };
          const jobs = payloads.map((data) => ({ data, ...delay }));
          return boss.insert(name, jobs);
        },
      };
    },
    async work(name, handler, batchSize) {
      const options = { batchSize, burstWhenBatchFull: true, pollingIntervalSeconds: 0.5 };
      await boss.work(name, options, async (jobs) => void (await Promise.all(jobs.map(({ data }) => handler(data)))));
    },
    close: () => boss.stop({ graceful: false }),
  };
}

export async function openJetStream({ urls }: Endpoint): Promise<Client> {
  const { connect, jetstream, jetstreamManager } = await importLibraries();
  const connection = await connect({ servers: [...urls] });
  const client = jetstream(connection, { timeout: 30_000 });
  const { streams, consumers } = await jetstreamManager(connection, { checkAPI: false });
  return {
    async create(name) {
      await streams.add({ name, subjects: [name], retention: 'workqueue', storage: 'file', num_replicas: urls.length });
      // Created in advance, so that its leader election does not count as draining.
      await consumers.add(name, { durable_name: CONSUMER, ack_policy: 'explicit' });
      const submit = (payload: Payload): Promise<unknown> => client.publish(name, JSON.stringify(payload));
      return { submit, submitMany: (payloads) => Promise.all(payloads.map(submit)) };
    },
    async work(name, handler, slots) {
      await consumers.update(name, CONSUMER, { max_ack_pending: slots });
      const consumer = await client.consumers.get(name, CONSUMER);
      await consumer.consume({
        callback: (message) => void Promise.resolve(handler(message.json())).then(() => message.ack()),
      });
    },
    close: () => connection.close(),
  };
}

const CONSUMER = 'workers';

interface Job {
  readonly data: Payload;
}

interface BullMqJob extends Job {
  readonly attemptsMade: number;
  log(line: string): Promise<unknown>;
  updateProgress(percent: number): Promise<void>;
  waitUntilFinished(events: BullMqClient): Promise<unknown>;
}

interface BullMqClient extends EventEmitter {
  waitUntilReady(): Promise<unknown>;
  close(): Promise<void>;
}

interface Consumer {
  consume(options: {
    max_messages?: number;
    callback(message: { json(): Payload; ack(): void }): void;
  }): Promise<unknown>;
}

/** The parts of the libraries that are used here. They are not dependencies of Carillon, so their types are absent. */
interface Libraries {
  readonly Redis: new (url: string, options: object) => RedisConnection;
  readonly Queue: new (
    name: string,
    options: object,
  ) => BullMqClient & {
    add(name: string, data: Payload, options?: object): Promise<BullMqJob>;
    addBulk(jobs: readonly object[]): Promise<unknown>;
    upsertJobScheduler(key: string, repeat: object, template: Job): Promise<unknown>;
    getCompletedCount(): Promise<number>;
  };
  readonly QueueEvents: new (name: string, options: object) => BullMqClient;
  readonly Worker: new (name: string, work: (job: BullMqJob) => Promise<unknown>, options: object) => BullMqClient;
  readonly PgBoss: new (
    options: object,
  ) => {
    on(event: 'error', listener: (error: Error) => void): void;
    start(): Promise<unknown>;
    createQueue(name: string, options: object): Promise<void>;
    send(name: string, data: Payload): Promise<unknown>;
    insert(name: string, jobs: readonly object[]): Promise<unknown>;
    work(name: string, options: object, work: (jobs: readonly Job[]) => Promise<void>): Promise<unknown>;
    stop(options: object): Promise<void>;
  };
  connect(options: object): Promise<{ close(): Promise<void> }>;
  jetstream(
    connection: object,
    options: object,
  ): {
    publish(subject: string, data: string, options?: object): Promise<unknown>;
    readonly consumers: { get(stream: string, name: string): Promise<Consumer> };
  };
  jetstreamManager(
    connection: object,
    options: object,
  ): Promise<{
    readonly streams: { add(config: object): Promise<unknown>; delete(name: string): Promise<boolean> };
    readonly consumers: {
      add(stream: string, config: object): Promise<unknown>;
      update(stream: string, name: string, config: object): Promise<unknown>;
    };
  }>;
}

export async function importLibraries(): Promise<Libraries> {
  return (await import(pathToFileURL(CLIENTS_FILE).href)) as Libraries;
}
