/** Describes the `nats` executor, and parses its options. */
import { type NatsUrl, parseNatsUrl } from '../../base/net/nats-url.ts';
import { choice, parsed, requiredOption, text } from '../options/option.ts';
import { executorKind, REQUEST_TIMEOUT } from './executor-kind.ts';

const PLACEHOLDER_URL: NatsUrl = { servers: [] };

export const NATS = executorKind({
  label: 'NATS message',
  meaning: 'publishes a NATS message, or sends a request and stores the reply',
  task: 'subject',
  payload: { option: 'message' },
  hasMemoryLimit: false,
  options: {
    url: requiredOption(
      parsed(
        {
          meaning: 'comma-separated server URLs; use `tls://` instead of `nats://` to require TLS',
          form: { label: 'Server', placeholder: 'nats://10.0.0.5:4222' },
        },
        {
          type: 'string',
          parse: parseServers,
          allowed: 'nats://host:4222 or tls://host:4222, or a comma-separated list of them',
          otherwise: PLACEHOLDER_URL,
        },
      ),
    ),
    subject: requiredOption(
      parsed(
        { meaning: 'the subject to publish to', form: { label: 'Subject', placeholder: 'orders.close' } },
        {
          type: 'string',
          parse: parseSubject,
          allowed: 'dot-separated tokens, such as orders.close',
          otherwise: '',
        },
      ),
    ),
    message: text({ meaning: 'the message', form: { label: 'Message', lines: 2 } }),
    mode: choice(
      {
        meaning:
          '`publish`: succeeds even without a subscriber; `request`: waits for a reply and stores it as output; `jetstream`: waits until a stream has stored the message',
        standard: '`publish`',
      },
      ['publish', 'request', 'jetstream'],
      'publish',
    ),
    userName: text({ meaning: 'the user name, if the server requires one and `url` has none' }),
    password: text({ meaning: "the user's password" }),
    debug: text({ meaning: 'any non-empty value makes the output more detailed' }),
    timeout: REQUEST_TIMEOUT,
  },
});

/** Like NATS clients, also accepts a bare `host:port`. */
function parseServers(given: string): NatsUrl | undefined {
  const parts = given.split(',').filter((part) => part.trim() !== '');
  return parseNatsUrl(parts.map((part) => (part.includes('://') ? part : `nats://${part.trim()}`)).join(','));
}

/** Wildcards are only valid in subscriptions. */
function parseSubject(given: string): string | undefined {
  const words = given.split('.');
  return words.every((word) => word !== '' && word !== '*' && word !== '>' && !/\s/.test(word)) ? given : undefined;
}
