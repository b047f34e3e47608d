/** The `kafka` executor: sends one message to a topic and waits until the brokers confirm it. */

import { compatibilityPartitioner, Producer, stringSerializers } from '@platformatic/kafka';
import { messageOf } from '../../base/errors.ts';
import { trustedContext } from '../../base/net/system-outgoing.ts';
import type { KAFKA } from '../../jobs/executor-kinds/kafka-kind.ts';
import type { OptionValues } from '../../jobs/options/option.ts';
import { AttemptFailure } from '../attempt-failure.ts';
import { abortable, waitBrieflyForClose } from './common/abortable.ts';
import type { ClientContext } from './common/client-context.ts';

type Options = OptionValues<typeof KAFKA.options>;

export async function run(options: Options, { signal, log, headers }: ClientContext): Promise<void> {
  const { brokerAddress, topic, key, message, debug } = options;
  const producer = producerFor(options);
  if (debug !== '') log(`asks ${brokerAddress.join(', ')} for the brokers of ${topic}`);
  let isFound = false;
  try {
    const found = producer.metadata({ topics: [topic], autocreateTopics: true });
    await abortable(signal, found, () => {});
    isFound = true;
    const messages = [{ topic, value: message, headers, ...(key === '' ? {} : { key }) }];
    const { offsets = [] } = await abortable(signal, producer.send({ messages }), () => {});
    const [{ partition, offset } = { partition: 0, offset: 0n }] = offsets;
    log(`stored in topic ${topic}, partition ${partition}, as message ${offset}`);
  } catch (error) {
    const causes = causesOf(error);
    const reason = isFound && !causes.every(isRefusal) ? 'not confirmed' : 'not sent';
    const texts = new Set(causes.map(messageOf));
    throw new AttemptFailure(reason, `kafka: ${brokerAddress.join(', ')}: ${[...texts].join('; ')}`);
  } finally {
    await waitBrieflyForClose(signal, producer.close(true));
  }
}

function producerFor(options: Options): Producer<string, string, string, string> {
  const { brokerAddress, tlsEnable, tlsInsecureSkipVerify, saslUsername, saslPassword, saslMechanism } = options;
  const isNamed = saslUsername !== '' && saslPassword !== '' && saslMechanism !== null;
  return new Producer({
    clientId: 'carillon',
    bootstrapBrokers: [...brokerAddress],
    serializers: stringSerializers,
    // Brokers wait for all in-sync replicas and deduplicate resent messages.
    idempotent: true,
    // The library retries forever unless this is above 1.
    retries: 3,
    // Let the brokers decide whether to create missing topics.
    autocreateTopics: true,
    // Partition keys the same way as the Java clients.
    partitioner: compatibilityPartitioner,
    ...(tlsEnable
      ? {
          tls: { rejectUnauthorized: !tlsInsecureSkipVerify, secureContext: trustedContext() },
          tlsServerName: true,
        }
      : {}),
    ...(isNamed ? { sasl: { mechanism: saslMechanism, username: saslUsername, password: saslPassword } } : {}),
  });
}

function causesOf(error: unknown): readonly unknown[] {
  const { errors = [], cause } = error as { readonly errors?: readonly unknown[]; readonly cause?: unknown };
  const within = [...errors, ...(cause === undefined ? [] : [cause])].flatMap(causesOf);
  return within.length > 0 ? within : [error];
}

function isRefusal(cause: unknown): boolean {
  return (cause as { readonly canRetry?: boolean }).canRetry === false;
}
