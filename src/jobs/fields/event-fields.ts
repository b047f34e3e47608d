/** Job fields that select webhook deliveries or a stream, and say what a run receives from its events. */
import { choice, type FieldType, names, text } from '../values/field-types.ts';
import { field } from './field.ts';

const NAMES_MAX = 50;

/** Spaces do not separate names, since GitLab's events have them: `Push Hook`. */
const eventNames = names(
  (text) => text.split(/[,;\n]/).map((name) => name.trim()),
  NAMES_MAX,
  `a list of 1 to ${NAMES_MAX} event names, such as "push, release"`,
);
const inputNames = names((text) => text.split(/[,;\s]+/), NAMES_MAX, `a list of 1 to ${NAMES_MAX} input names`);

/** No spaces, control characters, wildcards or separators. */
const STREAM_NAME = /^(?:(?![\s.*>/\\\p{Surrogate}])[!-~\u{a1}-\u{10ffff}]){0,255}$/u;

const streamName: FieldType<string, string> = {
  ...text,
  read(value, field, errors) {
    const name = text.read(value, field, errors);
    if (name === undefined || STREAM_NAME.test(name)) return name;
    errors.push({ field, value, allowed: 'the name of a JetStream stream, such as ORDERS', message: 'is not allowed' });
    return undefined;
  },
};

export const EVENT_FIELDS = {
  webhookEvents: field({
    json: 'webhook_events',
    kind: eventNames,
    standard: null,
    standardText: 'all except `ping`',
    meaning:
      'the [webhook events](../api.md#events) that start a run, such as `push, release` or `invoice.*`, in any letter case. Other deliveries are acknowledged and ignored',
  }),
  webhookInputs: field({
    json: 'webhook_inputs',
    kind: inputNames,
    standard: null,
    standardText: 'none',
    meaning:
      'the `inputs` that the query string of a signed delivery may set, although a signature does not cover it. A delivery that presents the secret itself may set any input',
  }),
  gatherPayloads: field({
    json: 'gather_payloads',
    kind: choice('newest', 'all'),
    standard: 'newest',
    meaning:
      'what a run receives from the events that share it (`gather`): the newest payload, or all of them as a JSON array, oldest first',
  }),
  natsStream: field({
    json: 'nats_stream',
    kind: streamName,
    standard: '',
    standardText: 'none',
    meaning:
      'a [JetStream stream](../nats-triggers.md#jetstream) whose messages start one run each, including those already stored. `nats_subjects` then filters the stream, and `starts_at` skips older messages',
  }),
  natsEncoding: field({
    json: 'nats_encoding',
    kind: choice('text', 'base64'),
    standard: 'text',
    meaning:
      'how a run receives the body of a NATS or JetStream message. With `base64` every body is encoded, so that [binary messages](../nats-triggers.md#binary-messages) can run',
  }),
} as const;
