/** Validates the body of a request to store a receiver. Errors never include the options, which are credentials. */
import type { ValidationError } from '../../base/errors.ts';
import { secretNamesIn } from '../../jobs/secrets/references.ts';
import { isJsonMap, type Json, splitKeywords } from '../../jobs/values/field-types.ts';
import { CLUSTER_EVENT_NAMES } from '../../messages/cluster-events.ts';
import { readRule, textOf } from '../../messages/rules-file.ts';
import { openStored, type ReceiverOptions, type ReceiverRoute } from '../../messages/stored-receivers.ts';
import { PROBLEM_EVENTS } from '../../messages/subscriptions.ts';
import { parseJson, shorten } from '../json.ts';
import { invalid } from '../problem.ts';
import { RECEIVER_TYPES } from './schemas.ts';

const BODY_BYTES_MAX = 16 * 1024;
/** Labels are copied into the cluster's meta row, which must stay small. */
const LABEL_BYTES_MAX = 256;
const ERRORS_MAX = 10;

export function readReceiver(body: Uint8Array): { readonly route: ReceiverRoute; readonly options: ReceiverOptions } {
  if (body.byteLength > BODY_BYTES_MAX) fail([error('', 'is too large', `${BODY_BYTES_MAX} bytes`)]);
  const sent = body.byteLength === 0 ? {} : parseJson(body);
  const given = Object.entries(isJsonMap(sent) ? sent : {}).filter(([, value]) => value !== null && value !== '');
  // Over NATS, the name and the query are in the body too.
  const {
    type: written,
    on,
    labels = {},
    name: _name,
    pretty: _pretty,
    consistent: _consistent,
    ...rest
  } = Object.fromEntries(given);
  const type = RECEIVER_TYPES.find((known) => known === written);
  if (type === undefined)
    fail([error('type', written === undefined ? 'is missing' : 'is not known', RECEIVER_TYPES.join(', '))]);
  const options = Object.fromEntries(Object.entries(rest).map(([name, value]) => [name, textOf(value)]));
  const opened = openStored(type, options);
  const errors = Object.keys(options)
    .filter((name) => secretNamesIn(options[name] ?? '').length > 0)
    .map((name) => error(name, 'refers to a secret', 'the value itself, which is stored encrypted'));
  if (typeof opened !== 'function') errors.push(...opened);
  const rule = readSelection(on, labels, errors);
  if (errors.length > 0) fail(errors);
  const { url = '', to = '' } = options;
  return { route: { type, target: URL.canParse(url) ? shorten(new URL(url).host, 260) : to, ...rule }, options };
}

function readSelection(
  on: Json | undefined,
  labels: Json,
  errors: ValidationError[],
): Pick<ReceiverRoute, 'on' | 'labels'> {
  const events = on ?? [...PROBLEM_EVENTS, ...CLUSTER_EVENT_NAMES];
  const own: ValidationError[] = [];
  const rule = readRule(
    { on: splitKeywords(events).join() === 'none' ? null : events, labels, to: 'any@example.org' },
    [],
    '',
    own,
  );
  errors.push(...own.map((one) => ({ ...one, field: one.field.slice(1) })));
  if (Buffer.byteLength(JSON.stringify(rule.labels)) > LABEL_BYTES_MAX)
    errors.push(error('labels', 'is too large', `${LABEL_BYTES_MAX} bytes as JSON`));
  return { on: [...new Set(rule.on)], labels: rule.labels };
}

function error(field: string, message: string, allowed: string): ValidationError {
  return { field, value: undefined, allowed, message };
}

function fail(errors: readonly ValidationError[]): never {
  throw invalid('the receiver', errors.slice(0, ERRORS_MAX));
}
