/**
 * Publishes a run's message to a JetStream stream exactly once. A stream deduplicates only within its
 * `duplicate_window`, two minutes by default. Attempts can be further apart, so each retry first searches the stream
 * for its message.
 */

import { jetstreamManager } from '@nats-io/jetstream';
import { createInbox, type Msg, type NatsConnection } from 'nats';
import { messageOf } from '../../base/errors.ts';
import { AttemptFailure } from '../attempt-failure.ts';
import type { ClientContext } from './common/client-context.ts';

export interface Storing {
  readonly subject: string;
  /** Per response, in ms. */
  readonly timeout: number;
  readonly send: (headers: Readonly<Record<string, string>>) => Promise<Msg>;
}

const API_TIMEOUT_MS = 5_000;
/** Only this many of the newest messages are searched, to bound the time taken. */
const SEARCHED_MAX = 100_000;
/** Search timeout. Messages from a stream in another account may never arrive. */
const SEARCH_MS_MAX = 30_000;
const ID = 'Nats-Msg-Id';

export async function store(connection: NatsConnection, storing: Storing, context: ClientContext): Promise<void> {
  const { subject, send } = storing;
  const { call, messageId, headers, log } = context;
  const earlier = call.attempt === 1 ? null : await findStored(connection, storing, context);
  if (earlier !== null)
    return log(`an earlier attempt was stored in stream ${earlier.stream} as message ${earlier.seq}`);
  const { stream, seq, duplicate, error } = jsonOf<Stored>(await send({ ...headers, [ID]: messageId }));
  if (error !== undefined)
    throw new AttemptFailure('not stored', `nats: ${subject} was not stored: ${error.description}`);
  if (stream === undefined)
    throw new AttemptFailure('not stored', `nats: ${subject} was answered by something other than a stream`);
  if (duplicate === true && call.attempt === 1) {
    const cause = 'a run of another cluster, or one before a restore, had the same ID';
    const message = `nats: stream ${stream} discarded the message as a duplicate of message ${seq}: ${cause}`;
    // A retry would take that message for its own.
    throw new AttemptFailure('not stored', message, null, 'failed', null);
  }
  log(`${duplicate === true ? 'an earlier attempt was stored' : 'stored'} in stream ${stream} as message ${seq}`);
}

interface Stored {
  readonly stream?: string;
  readonly seq?: number;
  readonly duplicate?: boolean;
  readonly error?: { readonly description: string };
}

/** Also returns null if the user may only publish, in which case only the stream's own deduplication applies. */
async function findStored(
  connection: NatsConnection,
  { subject, timeout }: Storing,
  { messageId, log }: ClientContext,
): Promise<{ readonly stream: string; readonly seq: number } | null> {
  const inbox = createInbox();
  const found = connection.subscribe(inbox);
  // Leave half of the timeout for sending the message.
  const tooLong = setTimeout(() => found.unsubscribe(), Math.min(timeout / 2, SEARCH_MS_MAX));
  try {
    const manager = await jetstreamManager(connection, { checkAPI: false, timeout: Math.min(timeout, API_TIMEOUT_MS) });
    const [stream] = await manager.streams.names(subject).next();
    if (stream === undefined) return null;
    const { state } = await manager.streams.info(stream);
    const { num_pending: count } = await manager.consumers.add(stream, {
      deliver_subject: inbox,
      deliver_policy: 'by_start_sequence',
      opt_start_seq: Math.max(1, state.last_seq - SEARCHED_MAX),
      filter_subject: subject,
      headers_only: true,
      ack_policy: 'none',
      mem_storage: true,
      num_replicas: 1,
    });
    if (count === 0) return null;
    for await (const { headers, reply = '' } of found) {
      const { seq, pending } = parseAckSubject(reply);
      if (headers?.get(ID) === messageId) return { stream, seq };
      if (pending === 0) return null;
    }
    throw new Error(`stream ${stream} does not send its messages`);
  } catch (error) {
    log(`whether an earlier attempt was stored is not known: ${messageOf(error)}`);
    return null;
  } finally {
    clearTimeout(tooLong);
    // Unsubscribing also makes the server drop the consumer.
    found.unsubscribe();
  }
}

/**
 * Parses `$JS.ACK.<stream>.<consumer>.<deliveries>.<seq>.<own seq>.<time>.<pending>`. Newer servers insert the domain
 * and account before the stream.
 */
function parseAckSubject(reply: string): { readonly seq: number; readonly pending: number } {
  const tokens = reply.split('.');
  const at = tokens.length > 9 ? 4 : 2;
  return { seq: Number(tokens[at + 3]), pending: Number(tokens[at + 6]) };
}

function jsonOf<Answer>(answer: Msg): Answer {
  try {
    return answer.json<Answer | null>() ?? ({} as Answer);
  } catch {
    return {} as Answer;
  }
}
