/** Reads a message on a job's subject, from a publisher or from a JetStream push consumer. */
import { Match, type Msg, type MsgHdrs } from 'nats';
import { sha256Hex } from '../../base/hash.ts';
import { messageHeaders } from '../../jobs/runs/message-headers.ts';
import type { ApiContext } from '../request.ts';
import type { JobMessage } from './nats-buffer.ts';
import { readNatsCaller } from './read-caller.ts';

/**
 * Reply subjects that get no response. The publisher chooses the reply subject, but the response is sent with the
 * server's permissions, and here it would act as an API request, a message between nodes or a NATS command.
 */
const RESERVED = /^(carillon\.|\$)/;

/** Copies a message, because `Msg.data` is a view that would keep a whole socket buffer in memory. */
export function jobMessageOf(
  context: Pick<ApiContext, 'makeRequestId'>,
  message: Pick<Msg, 'subject' | 'data'> & { readonly reply?: string | undefined } & WithHeaders,
  pushed?: PushedMessage,
): JobMessage {
  const { subject, data, reply = '' } = message;
  const headers = headersOf(message);
  return {
    subject,
    reply: RESERVED.test(reply) ? '' : reply,
    body: Buffer.from(data),
    headers: messageHeaders({ subject, ...pushed }, headers),
    ...(idempotencyKeyOf(subject, headers) ?? { requestId: pushed?.id ?? context.makeRequestId() }),
    by: { ...readNatsCaller(undefined, headers?.get('Nats-Request-Info') || undefined), name: subject.slice(0, 100) },
  };
}

/** `Nats-Msg-Id` is case-sensitive, as in JetStream. `Idempotency-Key` is not, as in HTTP. */
function idempotencyKeyOf(
  subject: string,
  headers: MsgHdrs | undefined,
): Pick<JobMessage, 'requestId' | 'subjectHash' | 'isCallerKey'> | undefined {
  const messageId = headers?.get('Nats-Msg-Id');
  if (messageId) return { requestId: messageId, isCallerKey: true };
  const key = headers?.get('Idempotency-Key', Match.IgnoreCase);
  return key ? { requestId: key, isCallerKey: true, subjectHash: sha256Hex(subject).slice(0, 16) } : undefined;
}

type WithHeaders = { readonly headers?: MsgHdrs | undefined };

/** Ignores malformed headers. Throwing in a subscription callback would abort the parsing of later messages. */
export function headersOf(message: WithHeaders): MsgHdrs | undefined {
  try {
    return message.headers;
  } catch {
    return undefined;
  }
}

export interface PushedMessage {
  readonly stream: string;
  readonly sequence: number;
  /** The same for each delivery of the message. */
  readonly id: string;
}

/**
 * Parses `$JS.ACK.[<domain>.<account>.]<stream>.<consumer>.<deliveries>.<sequence>.<own sequence>.<time>.<pending>`.
 * NATS lets no client publish with such a reply subject.
 */
export function pushedMessageOf(reply = ''): PushedMessage | undefined {
  if (!reply.startsWith('$JS.ACK.')) return undefined;
  const tokens = reply.split('.');
  const [stream = '', , , sequence, , time] = tokens.slice(tokens.length > 9 ? 4 : 2);
  return time === undefined ? undefined : { stream, sequence: Number(sequence), id: `${stream} ${sequence} ${time}` };
}
