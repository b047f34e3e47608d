/** The `nats` executor: publishes one message, sends it as a request, or stores it in a JetStream stream. */

import {
  headers as createHeaders,
  type Msg,
  type MsgHdrs,
  type NatsConnection,
  NoRespondersError,
  PermissionViolationError,
} from 'nats';
import { messageOf } from '../../base/errors.ts';
import { dialNats } from '../../cluster/nats/nats-dial.ts';
import type { NATS } from '../../jobs/executor-kinds/nats-kind.ts';
import type { OptionValues } from '../../jobs/options/option.ts';
import { AttemptFailure } from '../attempt-failure.ts';
import { abortable } from './common/abortable.ts';
import type { ClientContext } from './common/client-context.ts';
import { store } from './nats-jetstream.ts';

type Options = OptionValues<typeof NATS.options>;

export async function run(options: Options, context: ClientContext): Promise<void> {
  const { url, subject, message, debug } = options;
  const connection = await open(options, context);
  const end = (): void => void connection.close();
  context.signal.addEventListener('abort', end);
  const refusal = endWithServer(connection);
  try {
    const { server_name: server, version, max_payload: bytesMax = 0 } = connection.info ?? {};
    if (debug !== '') context.log(`connected to ${connection.getServer()}: ${server}, version ${version}`);
    const bytes = Buffer.byteLength(message);
    if (bytesMax > 0 && bytes > bytesMax)
      throw new AttemptFailure(
        'message too large',
        `nats: the message has ${bytes} bytes, the server takes ${bytesMax}`,
      );
    await MODES[options.mode](connection, options, context, refusal);
  } catch (error) {
    if (error instanceof AttemptFailure) throw error;
    const reason = isRefused(error) ? 'not sent' : 'not confirmed';
    throw new AttemptFailure(reason, `nats: ${subject} at ${url.servers.join(', ')}: ${messageOf(error)}`);
  } finally {
    context.signal.removeEventListener('abort', end);
    await connection.close();
  }
}

type Send = (
  connection: NatsConnection,
  options: Options,
  context: ClientContext,
  /** Resolves when the connection closes, with the first error that the server reported. */
  refusal: Promise<Error | undefined>,
) => Promise<void>;

const MODES: Readonly<Record<Options['mode'], Send>> = { publish, request, jetstream };

async function publish(
  connection: NatsConnection,
  { subject, message }: Options,
  { log, headers }: ClientContext,
  refusal: Promise<Error | undefined>,
): Promise<void> {
  connection.publish(subject, message, withHeaders(headers));
  // The server responds in order, so after a flush it has accepted or rejected the message.
  await connection.flush();
  await connection.close();
  const refused = await refusal;
  if (refused !== undefined) throw refused;
  log(`published ${Buffer.byteLength(message)} bytes to ${subject}`);
}

async function request(connection: NatsConnection, options: Options, { write, headers }: ClientContext) {
  const response = await sendRequest(connection, options, `nobody answers requests to ${options.subject}`, headers);
  write(response.string());
  // The standard error headers of NATS services.
  const code = response.headers?.get('Nats-Service-Error-Code') ?? '';
  if (code === '') return;
  const text = response.headers?.get('Nats-Service-Error') ?? '';
  throw new AttemptFailure(`error ${code}`, `nats: ${options.subject} answered with error ${code}: ${text}`);
}

async function jetstream(connection: NatsConnection, options: Options, context: ClientContext) {
  const { subject, timeout } = options;
  const send = (headers: ClientContext['headers']) =>
    sendRequest(connection, options, `no stream stores ${subject}`, headers);
  await store(connection, { subject, timeout, send }, context);
}

async function sendRequest(
  connection: NatsConnection,
  { subject, message, timeout }: Options,
  noRespondersText: string,
  headers: ClientContext['headers'],
): Promise<Msg> {
  try {
    return await connection.request(subject, message, { timeout, ...withHeaders(headers) });
  } catch (error) {
    const isAlone = error instanceof NoRespondersError || (error as Error).cause instanceof NoRespondersError;
    if (isAlone) throw new AttemptFailure('no answer', `nats: ${noRespondersText}`);
    throw error;
  }
}

function withHeaders(own: ClientContext['headers']): { readonly headers?: MsgHdrs } {
  const headers = createHeaders();
  for (const [name, value] of Object.entries(own)) headers.set(name, value);
  return Object.keys(own).length === 0 ? {} : { headers };
}

async function open({ url, userName, password }: Options, { call, signal }: ClientContext): Promise<NatsConnection> {
  const hasCredentials = url.user !== undefined || url.token !== undefined || userName === '';
  const endpoint = hasCredentials ? url : { ...url, user: userName, password };
  try {
    return await abortable(signal, dialNats(endpoint, `carillon job ${call.job}`, signal), (late) => late.close());
  } catch (error) {
    throw new AttemptFailure('no connection', `nats: ${url.servers.join(', ')}: ${messageOf(error)}`);
  }
}

/**
 * Closes the connection on disconnect, because the library would otherwise switch to a server that knows nothing of the
 * pending request. Returns the first error that the server reported.
 */
async function endWithServer(connection: NatsConnection): Promise<Error | undefined> {
  let refusal: Error | undefined;
  for await (const status of connection.status()) {
    if (status.type === 'error') refusal ??= status.error;
    if (status.type === 'disconnect') await connection.close();
  }
  return refusal;
}

/** Only publish violations count: if just the reply subscription was denied, the message was still sent. */
function isRefused(error: unknown): boolean {
  const causes = [error, (error as Error).cause];
  return causes.some((cause) => cause instanceof PermissionViolationError && cause.operation === 'publish');
}
