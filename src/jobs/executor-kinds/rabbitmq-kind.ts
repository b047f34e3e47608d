/** Describes the `rabbitmq` executor, and validates its options. */
import { base64, booleanOption, count, type OptionValues, parsed, requiredOption, text } from '../options/option.ts';
import { BOOLEAN_SYNTAX, type OptionReader, parseGoBool } from '../options/option-reader.ts';
import { executorKind, REQUEST_TIMEOUT } from './executor-kind.ts';

const PLACEHOLDER_URL = new URL('amqp://localhost/');

const options = {
  url: requiredOption(
    parsed(
      {
        meaning: 'the server and virtual host; use `amqps://` for TLS',
        form: { label: 'Server', placeholder: 'amqp://user:password@10.0.0.5:5672/' },
      },
      {
        type: 'string',
        parse: parseUrl,
        allowed: 'amqp://host:5672/ or amqps://host:5671/',
        otherwise: PLACEHOLDER_URL,
      },
    ),
  ),
  exchange: text({ meaning: 'the exchange that receives the message', standard: 'the default one, `amq.default`' }),
  'queue.name': requiredOption(
    text({
      meaning: 'the queue, or the routing key if `exchange` is set',
      form: { label: 'Queue', placeholder: 'orders' },
    }),
  ),
  'queue.create': booleanOption({ meaning: 'create the queue if it does not exist' }),
  'queue.durable': booleanOption({ meaning: 'a created queue survives broker restarts' }),
  'queue.auto_delete': booleanOption({ meaning: 'a created queue is deleted when its last consumer disconnects' }),
  'queue.exclusive': booleanOption({ meaning: "a created queue is deleted when this run's connection closes" }),
  'message.body': text({ meaning: 'the message', form: { label: 'Message', lines: 2 } }),
  'message.base64Body': base64({ meaning: 'the message, if it is not text' }),
  'message.base64': base64({ meaning: "alias of `message.base64Body`, as used in Dkron's manual" }),
  'message.content_type': text({ meaning: "the message's content type", standard: '`text/plain`' }),
  'message.delivery_mode': count(
    { meaning: '2: a durable queue keeps the message on disk; 0 or 1: a broker restart loses it', standard: '`2`' },
    0,
    2,
    2,
  ),
  'message.messageId': text({
    meaning: 'a message id that consumers can use for deduplication',
    standard: 'the same for all attempts of a run',
  }),
  'message.mandatory': parsed(
    { meaning: 'fail the run if the `exchange` cannot route the message to a queue', standard: '`true`' },
    { type: 'boolean', parse: parseGoBool, allowed: BOOLEAN_SYNTAX, otherwise: true },
  ),
  timeout: REQUEST_TIMEOUT,
};

export const RABBITMQ = executorKind({
  label: 'RabbitMQ message',
  meaning: 'publishes a message to RabbitMQ, and waits until the server has it',
  task: 'queue.name',
  payload: { option: 'message.body', replaces: ['message.base64Body', 'message.base64'] },
  hasMemoryLimit: false,
  needs: ['amqplib'],
  options,
  check(values: OptionValues<typeof options>, reader: OptionReader) {
    const bodies = (['message.body', 'message.base64Body', 'message.base64'] as const).filter(
      (name) => values[name] !== '',
    );
    for (const name of bodies.slice(1)) reader.addError(name, `none if there is ${bodies[0]}`, 'is a second message');
    if (values['queue.create'] && values['queue.exclusive'])
      reader.warn('queue.exclusive: nobody receives the message, since the queue goes with the connection of the run');
  },
});

function parseUrl(given: string): URL | undefined {
  return /^amqps?:\/\/[^/]/i.test(given) && URL.canParse(given) ? new URL(given) : undefined;
}
