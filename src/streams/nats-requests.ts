/** The JetStream requests for one job: its stream, and its durable consumer. */
import {
  AckPolicy,
  type ConsumerConfig,
  type ConsumerInfo,
  JetStreamApiCodes,
  JetStreamApiError,
  type JetStreamManager,
  type JsMsg,
  jetstreamManager,
  type StoredMsg,
  type StreamInfo,
} from '@nats-io/jetstream';
import { type NatsConnection, nanos } from 'nats';
import type { StreamPosition } from '../jobs/runs/stream-cursor.ts';

const ACK_WAIT_MS = 10_000;
/** Leaves room for the pulls of many interrupted readers. */
const UNACKNOWLEDGED_MAX = 20_000;
const MAX_ACK_PENDING_EXCEEDED = 10_121;
/** A longer list of deleted messages is not requested. */
const DELETED_MAX = 20_000;
/** The shortest pull that the library allows. */
const KEEP_ALIVE_PULL_MS = 1_000;

export function managerOf(connection: NatsConnection, domain = ''): Promise<JetStreamManager> {
  return jetstreamManager(connection, { checkAPI: false, ...(domain !== '' && { domain }) });
}

export class NatsStream {
  readonly manager: JetStreamManager;
  readonly name: string;
  readonly #consumer: string;
  readonly #connection: NatsConnection;

  constructor(connection: NatsConnection, manager: JetStreamManager, name: string, consumer: string) {
    this.#connection = connection;
    this.manager = manager;
    this.name = name;
    this.#consumer = consumer;
  }

  /** Another stream of the same job. */
  sibling(name: string): NatsStream {
    return new NatsStream(this.#connection, this.manager, name, this.#consumer);
  }

  info(): Promise<StreamInfo> {
    return this.manager.streams.info(this.name);
  }

  /** Adds `state.deleted`, unless it is empty or too long. */
  async withDeleted(info: StreamInfo): Promise<StreamInfo> {
    const { num_deleted: count } = info.state;
    return count > 0 && count <= DELETED_MAX ? this.manager.streams.info(this.name, { deleted_details: true }) : info;
  }

  /** Whether the stream that `earlier` describes has been deleted, even if another one has its name now. */
  async isDeleted(earlier: StreamInfo): Promise<boolean> {
    return (await this.info().catch(ignoreMissing))?.created !== earlier.created;
  }

  /** Changes with every reconnection. */
  get connectionId(): string {
    const { info } = this.#connection;
    return `${info?.server_id} ${info?.client_id}`;
  }

  /** See `nats-pruning.ts`. */
  get prunesWorkQueues(): boolean {
    return (this.#connection.info?.version ?? '').localeCompare('2.15.4', 'en', { numeric: true }) >= 0;
  }

  /** The first stored message from this sequence number on that matches the filter. */
  async next(seq: number, subjects: readonly string[]): Promise<StoredMsg | undefined> {
    const queries = subjects.map((subject) => ({ seq, next_by_subj: subject }));
    const found = await Promise.all(queries.map((query) => this.manager.streams.getMessage(this.name, query)));
    return found.filter((message) => message !== null).sort((left, right) => left.seq - right.seq)[0];
  }

  nextUndelivered(info: ConsumerInfo): Promise<StoredMsg | undefined> {
    return this.next(info.delivered.stream_seq + 1, filterOf(info));
  }

  consumer(): Promise<ConsumerInfo | undefined> {
    return this.manager.consumers.info(this.name, this.#consumer).catch(ignoreMissing);
  }

  async addConsumer(subjects: readonly string[], options: Partial<ConsumerConfig>): Promise<ConsumerInfo> {
    const { consumers } = this.manager;
    const acknowledgement = { ack_policy: AckPolicy.Explicit, ack_wait: nanos(ACK_WAIT_MS) };
    const config = { durable_name: this.#consumer, ...acknowledgement, ...filterFields(subjects), ...options };
    try {
      return await consumers.add(this.name, { ...config, max_ack_pending: UNACKNOWLEDGED_MAX });
    } catch (error) {
      if (!(error instanceof JetStreamApiError) || error.code !== MAX_ACK_PENDING_EXCEEDED) throw error;
      // The default respects the limits of the server, the account and the stream.
      return consumers.add(this.name, config);
    }
  }

  setFilter(subjects: readonly string[]): Promise<ConsumerInfo> {
    // The library keeps the fields that an update omits.
    const cleared: object = { filter_subject: undefined, filter_subjects: undefined };
    return this.manager.consumers.update(this.name, this.#consumer, { ...cleared, ...filterFields(subjects) });
  }

  setDescription(description: string): Promise<ConsumerInfo> {
    return this.manager.consumers.update(this.name, this.#consumer, { description });
  }

  /** Only a pull counts as activity in every version of NATS. Its message stays unacknowledged, for the next reader. */
  async keepAlive(info: ConsumerInfo): Promise<void> {
    await this.manager.jetstream().consumers.getConsumerFromInfo(info).next({ expires: KEEP_ALIVE_PULL_MS });
  }

  async deleteConsumer(): Promise<void> {
    await this.manager.consumers.delete(this.name, this.#consumer).catch(ignoreMissing);
  }
}

export function filterOf({ config }: ConsumerInfo): readonly string[] {
  return config.filter_subjects ?? [config.filter_subject || '>'];
}

/** Both kinds of message must give the same time, so avoid the library's conversion through a float. */
export function positionOf(message: JsMsg | StoredMsg): StreamPosition {
  const storedMs = 'ack' in message ? Number(message.timestampNanos / 1_000_000n) : Date.parse(message.timestamp);
  return { sequence: message.seq, storedMs };
}

function filterFields(subjects: readonly string[]): Partial<ConsumerConfig> {
  const [only = '>'] = subjects;
  if (subjects.length > 1) return { filter_subjects: [...subjects] };
  return only === '>' ? {} : { filter_subject: only };
}

function ignoreMissing(error: unknown): undefined {
  const codes: readonly number[] = [JetStreamApiCodes.ConsumerNotFound, JetStreamApiCodes.StreamNotFound];
  if (error instanceof JetStreamApiError && codes.includes(error.code)) return undefined;
  throw error;
}
