/** Describes the `kafka` executor, and parses its options. */
import { booleanOption, type OptionValues, parsed, requiredOption, text } from '../options/option.ts';
import type { OptionReader } from '../options/option-reader.ts';
import { executorKind, REQUEST_TIMEOUT } from './executor-kind.ts';

/** Keyed by Dkron's names, and by Kafka's names in lower case without dashes. */
const MECHANISMS = {
  sha256: 'SCRAM-SHA-256',
  scramsha256: 'SCRAM-SHA-256',
  sha512: 'SCRAM-SHA-512',
  scramsha512: 'SCRAM-SHA-512',
  plain: 'PLAIN',
} as const;
const MECHANISMS_ALLOWED = 'sha256, sha512, plain';

const options = {
  brokerAddress: requiredOption(
    parsed(
      {
        meaning: 'comma-separated bootstrap brokers',
        form: { label: 'Brokers', placeholder: '10.0.0.5:9092' },
      },
      { type: 'string', parse: parseBrokers, allowed: 'host:port, or a comma-separated list of them', otherwise: [] },
    ),
  ),
  topic: requiredOption(
    parsed(
      { meaning: 'the topic to publish to', form: { label: 'Topic', placeholder: 'orders' } },
      {
        type: 'string',
        parse: (given) => (/^[\w.-]{1,249}$/.test(given) ? given : undefined),
        allowed: 'letters, digits, dots, _ and -',
        otherwise: '',
      },
    ),
  ),
  key: text({ meaning: 'the message key; messages with the same key stay in order', form: { label: 'Message key' } }),
  message: text({ meaning: 'the message', form: { label: 'Message', lines: 2 } }),
  tlsEnable: booleanOption({ meaning: 'whether the connection uses TLS' }),
  tlsInsecureSkipVerify: booleanOption({ meaning: "skip verification of the brokers' certificates" }),
  saslUsername: text({ meaning: 'the SASL user name, if the brokers require one' }),
  saslPassword: text({ meaning: "the user's password" }),
  saslMechanism: parsed(
    { meaning: 'the SASL mechanism: `sha256`, `sha512` or `plain`' },
    { type: 'string', parse: parseMechanism, allowed: MECHANISMS_ALLOWED, otherwise: null },
  ),
  debug: text({ meaning: 'any non-empty value makes the output more detailed' }),
  timeout: REQUEST_TIMEOUT,
};

export const KAFKA = executorKind({
  label: 'Kafka message',
  meaning: 'sends a message to a Kafka topic and waits until all in-sync replicas have it',
  task: 'topic',
  payload: { option: 'message' },
  hasMemoryLimit: false,
  needs: ['@platformatic/kafka'],
  options,
  check({ saslUsername, saslPassword, saslMechanism }: OptionValues<typeof options>, reader: OptionReader) {
    const hasCredentials = saslUsername !== '' && saslPassword !== '';
    if (hasCredentials && saslMechanism === null)
      reader.addError('saslMechanism', MECHANISMS_ALLOWED, 'saslUsername needs it');
    // Only a warning, because Dkron also accepts one without the other.
    if (!hasCredentials && saslUsername + saslPassword !== '')
      reader.warn('saslUsername and saslPassword have no effect without each other');
  },
});

function parseBrokers(given: string): readonly string[] | undefined {
  const brokers = given.split(',').map((broker) => broker.trim());
  const isValid = brokers.every((broker) => /^([\w.-]+|\[[\da-f:]+\])(:\d{1,5})?$/i.test(broker));
  return isValid ? brokers.map((broker) => (/:\d+$/.test(broker) ? broker : `${broker}:9092`)) : undefined;
}

function parseMechanism(given: string): (typeof MECHANISMS)[keyof typeof MECHANISMS] | undefined {
  const name = given.toLowerCase().replaceAll('-', '');
  return Object.hasOwn(MECHANISMS, name) ? MECHANISMS[name as keyof typeof MECHANISMS] : undefined;
}
