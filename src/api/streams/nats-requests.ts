/** The JetStream requests for one job: its stream, and its durable consumer. */
import {
  AckPolicy,
  type ConsumerConfig,
  type ConsumerInfo,
  JetStreamApiCodes,
  JetStreamApiError,
  type JetStreamManager,
  jetstreamManager,
  type StoredMsg,
  type StreamInfo,
} from '@nats-io/jetstream';
import { type NatsConnection, nanos } from 'nats';

const ACK_WAIT_MS = 10_000;
/** Leaves room for the pulls of many interrupted readers. */
const UNACKNOWLEDGED_MAX = 20_000;
const MAX_ACK_PENDING_EXCEEDED = 10_121;
/** The shortest pull that the library allows. */
const KEEP_ALIVE_PULL_MS = 1_000;

export function managerOf(connection: NatsConnection, domain = ''): Promise<JetStreamManager> {
  return jetstreamManager(connection, { checkAPI: false, ...(domain !== '' && { domain }) });
}

export class NatsStream {
  readonly manager: JetStreamManager;
  readonly name: string;
  readonly #consumer: string;

  constructor(manager: JetStreamManager, name: string, consumer: string) {
    this.manager = manager;
    this.name = name;
    this.#consumer = consumer;
  }

  /** Another stream of the same job. */
  sibling(name: string): NatsStream {
    return new NatsStream(this.manager, name, this.#consumer);
  }

  info(): Promise<StreamInfo> {
    return this.manager.streams.info(this.name);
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
