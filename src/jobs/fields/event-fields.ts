/** Job fields that select webhook deliveries, and say what a run receives from its events. */
import { choice, names } from '../values/field-types.ts';
import { field } from './field.ts';

const NAMES_MAX = 50;

/** Spaces do not separate names, since GitLab's events have them: `Push Hook`. */
const eventNames = names(
  (text) => text.split(/[,;\n]/).map((name) => name.trim()),
  NAMES_MAX,
  `a list of 1 to ${NAMES_MAX} event names, such as "push, release"`,
);
const inputNames = names((text) => text.split(/[,;\s]+/), NAMES_MAX, `a list of 1 to ${NAMES_MAX} input names`);

export const EVENT_FIELDS = {
  webhookEvents: field({
    json: 'webhook_events',
    kind: eventNames,
    standard: null,
    standardText: 'all except `ping`',
    meaning:
      'the [webhook events](../webhooks.md#events) that start a run, such as `push, release` or `invoice.*`, in any letter case. Other deliveries are acknowledged and ignored',
    level: 10,
  }),
  webhookInputs: field({
    json: 'webhook_inputs',
    kind: inputNames,
    standard: null,
    standardText: 'none',
    meaning:
      'the `inputs` that the query string of a signed delivery may set, although a signature does not cover it. A delivery that presents the secret itself may set any input',
    level: 10,
  }),
  gatherPayloads: field({
    json: 'gather_payloads',
    kind: choice('newest', 'all'),
    standard: 'newest',
    meaning:
      'what a run receives from the events that share it (`gather`): the newest payload, or all of them as a JSON array, oldest first',
    level: 10,
  }),
} as const;
