/** Validates the body of a request to store a receiver. Errors never include the options, which are credentials. */

import type { ValidationError } from '../../base/errors.ts';
import { ALL_PROBLEMS, PROBLEM_EVENTS } from '../../jobs/happening.ts';
import { CLUSTER_EVENT_NAMES } from '../../jobs/problems/cluster-events.ts';
import { secretNamesIn } from '../../jobs/secrets/references.ts';
import { isJsonMap, type Json, splitKeywords } from '../../jobs/values/field-types.ts';
import { readRule, textOf } from '../../messages/rules-file.ts';
import { openStored, type ReceiverOptions, type ReceiverRoute } from '../../messages/stored-receivers.ts';
import { parseJson, shorten } from '../json.ts';
import { invalid } from '../problem.ts';
import { RECEIVER_TYPES } from './schemas.ts';

const BODY_BYTES_MAX = 16 * 1024;
/** Labels are copied into the cluster's meta row, which must stay small. */
const LABEL_BYTES_MAX = 256;
const ERRORS_MAX = 10;
const MULTILINE = ['to', 'headers', 'payload'];
const UPDATABLE = ['on', 'labels', 'all_jobs', 'mail_owners'];

export interface ReceiverDefinition {
  readonly route: ReceiverRoute;
  readonly options: ReceiverOptions;
}

/** For an update, `current` supplies the fields that the body omits. With `prefersReports`, people get incidents by default. */
export function readReceiver(
  body: Uint8Array,
  current?: ReceiverDefinition,
  prefersReports = false,
): ReceiverDefinition {
  if (body.byteLength > BODY_BYTES_MAX) fail([error('', 'is too large', `${BODY_BYTES_MAX} bytes`)]);
  const sent = body.byteLength === 0 ? {} : parseJson(body);
  const entries = Object.entries(isJsonMap(sent) ? sent : {}).filter(([, value]) => value !== null && value !== '');
  // Over NATS, the name and the query are in the body too.
  const { name: _name, pretty: _pretty, consistent: _consistent, ...given } = Object.fromEntries(entries);
  const {
    type: written,
    on,
    labels = {},
    mail_owners: owners = false,
    heartbeat = false,
    ...rest
  } = current ? updated(current, given) : given;
  const type = RECEIVER_TYPES.find((known) => known === written);
  if (type === undefined)
    fail([error('type', written === undefined ? 'is missing' : 'is not known', RECEIVER_TYPES.join(', '))]);
  const list = Object.keys(rest).find((name) => Array.isArray(rest[name]) && !MULTILINE.includes(name));
  if (list !== undefined) fail([error(list, 'is a list', 'one value')]);
  const options = Object.fromEntries(Object.entries(rest).map(([name, value]) => [name, textOf(value)]));
  const isHeartbeat = readHeartbeat(heartbeat, { type, on: on ?? 'none', labels });
  const opened = openStored(isHeartbeat ? 'heartbeat' : type, options);
  const errors = Object.keys(options)
    .filter((name) => secretNamesIn(options[name] ?? '').length > 0)
    .map((name) => error(name, 'refers to a secret', 'the value itself, which is stored encrypted'));
  if (typeof opened !== 'function') errors.push(...opened);
  const forPeople = prefersReports ? 'incident' : ALL_PROBLEMS;
  // Programs were written for the event types that webhooks have always had.
  const defaults = type === 'webhook' ? [...PROBLEM_EVENTS, ...CLUSTER_EVENT_NAMES] : forPeople;
  const rule = {
    ...readSelection(on ?? (isHeartbeat ? 'none' : defaults), labels, errors),
    ...readMailOwners(owners, options, errors),
  };
  if (errors.length > 0) fail(errors);
  const { url = '', to = '' } = options;
  const getsIncidents = 'on' in given ? type !== 'webhook' && rule.on.length === 0 : current?.route.getsIncidents;
  return {
    route: {
      type,
      target: URL.canParse(url) ? shorten(new URL(url).host, 260) : to,
      ...rule,
      ...(getsIncidents && { getsIncidents }),
      ...(getsIncidents && prefersReports && { getsReports: true }),
      ...(isHeartbeat && { isHeartbeat }),
    },
    options,
  };
}

/** The target cannot change, or an admin could have the stored credentials sent to another host. */
function updated({ route, options }: ReceiverDefinition, given: Record<string, Json>): Record<string, Json> {
  const allowed = UPDATABLE.join(', ');
  const others = Object.keys(given).filter((name) => !UPDATABLE.includes(name));
  if (others.length > 0) fail(others.map((name) => error(shorten(name, 60), 'cannot be updated', allowed)));
  if (Object.keys(given).length === 0) fail([error('', 'has nothing to update', allowed)]);
  const { all_jobs: allJobs = false, ...changes } = given;
  const text = textOf(allJobs).toLowerCase();
  if (text !== 'true' && text !== 'false') fail([error('all_jobs', 'is not valid', 'true, false')]);
  if (text === 'true' && 'labels' in given) fail([error('all_jobs', 'cannot be used with labels', 'one of them')]);
  const { type, on, mailsOwners = false, isHeartbeat: heartbeat = false } = route;
  const labels = text === 'true' ? {} : route.labels;
  return { ...options, type, on: on.join() || 'none', labels, mail_owners: mailsOwners, heartbeat, ...changes };
}

function readHeartbeat(given: Json, { type, on, labels }: Record<'type' | 'on' | 'labels', Json>): boolean {
  const text = textOf(given).toLowerCase();
  if (text === 'false') return false;
  if (text !== 'true') fail([error('heartbeat', 'is not valid', 'true, false')]);
  if (type !== 'webhook' || splitKeywords(on).join() !== 'none' || textOf(labels) !== '')
    fail([error('heartbeat', 'gets no notifications', 'a webhook without on and labels')]);
  return true;
}

function readMailOwners(
  given: Json,
  options: ReceiverOptions,
  errors: ValidationError[],
): Pick<ReceiverRoute, 'mailsOwners'> {
  const text = textOf(given).toLowerCase();
  if (text === 'false') return {};
  if (text !== 'true') errors.push(error('mail_owners', 'is not valid', 'true, false'));
  else if (options['mail_host'] === undefined)
    errors.push(error('mail_owners', 'needs an SMTP server', 'an email receiver with its own mail_host'));
  return { mailsOwners: true };
}

function readSelection(events: Json, labels: Json, errors: ValidationError[]): Pick<ReceiverRoute, 'on' | 'labels'> {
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
