/** The `rabbitmq` executor: publishes one message and waits until the server confirms it. */

import { type ChannelModel, type ConfirmChannel, connect, credentials } from 'amqplib';
import { messageOf } from '../../base/errors.ts';
import { percentDecoded } from '../../base/net/percent-decode.ts';
import { CONNECT_ATTEMPT_MS, trustedContext } from '../../base/net/system-outgoing.ts';
import type { RABBITMQ } from '../../jobs/executor-kinds/rabbitmq-kind.ts';
import type { OptionValues } from '../../jobs/options/option.ts';
import { AttemptFailure } from '../attempt-failure.ts';
import { abortable, waitBrieflyForClose } from './common/abortable.ts';
import type { ClientContext } from './common/client-context.ts';

type Options = OptionValues<typeof RABBITMQ.options>;

export async function run(options: Options, context: ClientContext): Promise<void> {
  try {
    await send(options, context);
  } catch (error) {
    const isTransient = !options['queue.durable'] && !options['queue.exclusive'];
    if (!isTransient || !DURABLE_ONLY.test(messageOf(error))) throw error;
    context.log(
      `queue ${options['queue.name']} is durable, because it already exists that way or the server requires it`,
    );
    await send({ ...options, 'queue.durable': true }, context);
  }
}

/** The queue already exists as durable, or the server is RabbitMQ 4.3, which rejects transient non-exclusive queues. */
const DURABLE_ONLY = /inequivalent arg 'durable'|transient_nonexcl_queues/;

async function send(options: Options, context: ClientContext): Promise<void> {
  const { signal, log } = context;
  const connection = await open(options, context);
  let refusal: unknown;
  let connectionError: unknown;
  let isPublished = false;
  connection.on('error', (error) => {
    connectionError = error;
  });
  connection.on('blocked', (reason: string) => log(`the server takes no messages now: ${reason}`));
  const work = async (): Promise<void> => {
    await waitUntilUnblocked(connection, context);
    const channel = await connection.createConfirmChannel();
    channel.on('error', (error) => {
      refusal = error;
    });
    await makeQueue(channel, options);
    signal.throwIfAborted();
    isPublished = true;
    await publish(channel, options, context);
  };
  try {
    await abortable(signal, work(), () => {});
  } catch (error) {
    if (error instanceof AttemptFailure) throw error;
    const reason = isPublished && refusal === undefined ? 'not confirmed' : 'not sent';
    throw new AttemptFailure(
      reason,
      `rabbitmq: ${describeServer(options)}: ${messageOf(refusal ?? connectionError ?? error)}`,
    );
  } finally {
    // The library drops an unresponsive server once it misses heartbeats.
    await waitBrieflyForClose(signal, connection.close());
  }
}

/**
 * Waits out a memory or disk alarm. During an alarm, the server stops reading a connection at its first publish and
 * stores the buffered messages later, possibly long after the attempt has ended. So publish an unroutable probe first.
 */
async function waitUntilUnblocked(connection: ChannelModel, { execution }: ClientContext): Promise<void> {
  const channel = await connection.createChannel();
  // The user may lack permission for the default exchange, but the server has still read the probe.
  channel.on('error', () => {});
  channel.publish('', `carillon-${execution}`, Buffer.alloc(0), { mandatory: true });
  // The server responds in order, so this waits until it has read the probe.
  await connection.createChannel();
}

async function makeQueue(channel: ConfirmChannel, options: Options): Promise<void> {
  if (!options['queue.create']) return;
  await channel.assertQueue(options['queue.name'], {
    durable: options['queue.durable'],
    autoDelete: options['queue.auto_delete'],
    exclusive: options['queue.exclusive'],
  });
}

async function publish(channel: ConfirmChannel, options: Options, context: ClientContext): Promise<void> {
  const { log, headers, messageId } = context;
  const queue = options['queue.name'];
  // The server lists the default exchange as `amq.default`, but publishers must use the empty name.
  const exchange = options.exchange === 'amq.default' ? '' : options.exchange;
  let isReturned = false;
  channel.on('return', () => {
    isReturned = true;
  });
  const body = bodyOf(options);
  channel.publish(exchange, queue, body, {
    mandatory: true,
    headers,
    contentType: options['message.content_type'] || 'text/plain',
    // Dkron's clients omit a delivery mode of 0, and RabbitMQ rejects it.
    ...(options['message.delivery_mode'] === 0 ? {} : { deliveryMode: options['message.delivery_mode'] }),
    messageId: options['message.messageId'] || messageId,
  });
  await channel.waitForConfirms();
  if (isReturned && exchange === '') {
    const remedy = 'make it, or set queue.create to true';
    throw new AttemptFailure('no queue', `rabbitmq: ${describeServer(options)}: there is no queue ${queue}: ${remedy}`);
  }
  if (isReturned && options['message.mandatory']) {
    const why = `exchange ${exchange} has no queue for ${queue}: bind a queue, or set message.mandatory to false`;
    throw new AttemptFailure('no queue', `rabbitmq: ${describeServer(options)}: ${why}`);
  }
  log(`published ${body.length} bytes to ${exchange === '' ? `queue ${queue}` : `exchange ${exchange} by ${queue}`}`);
}

function bodyOf(options: Options): Buffer {
  const coded = options['message.base64Body'] || options['message.base64'];
  return coded === '' ? Buffer.from(options['message.body']) : Buffer.from(coded, 'base64');
}

async function open(options: Options, { call, signal }: ClientContext): Promise<ChannelModel> {
  const { url } = options;
  const hasCredentials = url.username + url.password !== '';
  const settings = {
    timeout: CONNECT_MS,
    autoSelectFamilyAttemptTimeout: CONNECT_ATTEMPT_MS,
    clientProperties: { connection_name: `carillon job ${call.job}` },
    // The library's own URL parsing corrupts non-ASCII characters.
    ...(hasCredentials
      ? { credentials: credentials.plain(percentDecoded(url.username), percentDecoded(url.password)) }
      : {}),
    ...(url.protocol === 'amqps:' ? { secureContext: trustedContext() } : {}),
  };
  try {
    return await abortable(signal, connect(url.href, settings), (late) => late.close());
  } catch (error) {
    // The library does not expose the server's reason.
    const isHostRefused = messageOf(error).includes('got <ConnectionClose');
    const why = isHostRefused ? 'there is no such virtual host, or the user may not use it' : messageOf(error);
    throw new AttemptFailure('no connection', `rabbitmq: ${describeServer(options)}: ${why}`);
  }
}

/** Includes the virtual host, because each has its own queues and exchanges. */
function describeServer({ url }: Options): string {
  return `${url.host}, virtual host ${percentDecoded(url.pathname.slice(1)) || '/'}`;
}

const CONNECT_MS = 10_000;
