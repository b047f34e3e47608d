import { type NatsUrl, parseNatsUrl } from '../../base/nats-url.ts';
import { ANSWER_LIMIT, executorKind } from './executor-kind.ts';
import { choice, needed, parsed, text } from './option.ts';

/** A placeholder for when validation fails. */
const NOWHERE: NatsUrl = { servers: [] };

export const NATS = executorKind({
  label: 'NATS message',
  meaning: 'publishes a message to NATS, or sends a request and keeps its answer',
  task: 'subject',
  payload: { option: 'message' },
  hasMemoryLimit: false,
  options: {
    url: needed(
      parsed(
        {
          meaning: 'the servers, with commas between; `tls://` in place of `nats://` asks for TLS',
          form: { label: 'Server', placeholder: 'nats://10.0.0.5:4222' },
        },
        {
          type: 'string',
          parse: parseServers,
          allowed: 'nats://host:4222 or tls://host:4222, several with commas between',
          otherwise: NOWHERE,
        },
      ),
    ),
    subject: needed(
      parsed(
        { meaning: 'where the message goes', form: { label: 'Subject', placeholder: 'orders.close' } },
        {
          type: 'string',
          parse: parseSubject,
          allowed: 'words with dots between, such as orders.close',
          otherwise: '',
        },
      ),
    ),
    message: text({ meaning: 'the message', form: { label: 'Message', lines: 2 } }),
    mode: choice(
      {
        meaning:
          '`publish`: nobody need receive the message; `request`: the run waits for an answer and keeps it as output; `jetstream`: a stream must have stored the message',
        standard: '`publish`',
      },
      ['publish', 'request', 'jetstream'],
      'publish',
    ),
    userName: text({ meaning: 'the user, if the server asks for one and `url` names none' }),
    password: text({ meaning: "the user's password" }),
    debug: text({ meaning: 'any text: the output says more' }),
    timeout: ANSWER_LIMIT,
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
