/**
 * Parses the rules file (`--notifications-file`): named receivers, and rules that route notifications to them.
 *
 *   { "receivers": { "ops": { "type": "slack", "url_file": "/run/secrets/slack" } },
 *     "rules": [{ "labels": { "env": "prod" }, "on": ["failed", "recovered"], "to": ["ops", "ann@example.org"] }] }
 *
 * Validation errors omit option values, which may be secrets.
 */

import type { ValidationError } from '../base/errors.ts';
import { nearestName } from '../base/text/nearest-name.ts';
import { parseRecipients } from '../jobs/fields/notify.ts';
import { ALL_PROBLEMS, INCIDENT_EVENTS, INCIDENTS, withIncludedEvents } from '../jobs/happening.ts';
import { validateSelector } from '../jobs/placement/placement.ts';
import { CLUSTER_EVENT_NAMES, isClusterEvent } from '../jobs/problems/cluster-events.ts';
import { isJsonMap, type Json, type JsonMap, splitKeywords } from '../jobs/values/field-types.ts';
import { RECEIVERS } from './receivers/receivers.ts';
import { destinationOf, RULE_EVENTS, type Rule, type RuleEvent } from './routing.ts';
import type { Receiver } from './sender.ts';
import { OWNER } from './subscriptions.ts';

export interface RulesDocument {
  readonly receivers: ReadonlyMap<string, Receiver>;
  readonly rules: readonly Rule[];
}

export function readRules(document: Json, errors: ValidationError[]): RulesDocument {
  const path = 'notifications-file';
  const { receivers = {}, rules = [], ...others } = membersOf(document, path, errors);
  rejectUnknownKeys(Object.keys(others), ['receivers', 'rules'], path, errors);
  const opened = new Map<string, Receiver>();
  for (const [name, given] of Object.entries(membersOf(receivers, `${path}.receivers`, errors))) {
    const receiver = openReceiver(name, given, `${path}.receivers.${name}`, errors);
    if (receiver !== undefined) opened.set(name, receiver);
  }
  const known = [...Object.keys(isJsonMap(receivers) ? receivers : {}), OWNER];
  const read = listOf(rules).map((rule, index) => readRule(rule, known, `${path}.rules[${index}]`, errors));
  return { receivers: opened, rules: read };
}

function openReceiver(name: string, given: Json, path: string, errors: ValidationError[]): Receiver | undefined {
  const { type: written = '', ...options } = membersOf(given, path, errors);
  const types = Object.keys(RECEIVERS);
  const type = String(written).trim().toLowerCase();
  const kind = Object.hasOwn(RECEIVERS, type) ? RECEIVERS[type] : undefined;
  if (name === OWNER || name.includes('@')) {
    addError(errors, path, 'a name without @, other than owner', 'is reserved for email recipients');
  }
  if (kind === undefined) {
    addError(
      errors,
      `${path}.type`,
      types.join(', '),
      type === '' ? 'is missing' : `is ${describeUnknown(type, types)}`,
    );
    return undefined;
  }
  const texts = Object.entries(options).map(([option, value]) => [option, textOf(value)]);
  const opened = kind.open(Object.fromEntries(texts), path);
  if (typeof opened === 'function')
    return { send: opened, readers: kind.readers, happenings: kind.happenings, destination: destinationOf(options) };
  errors.push(...opened.map((error) => ({ ...error, value: undefined })));
  return undefined;
}

export function readRule(given: Json, known: readonly string[], path: string, errors: ValidationError[]): Rule {
  const { labels = {}, on = null, to = [], ...others } = membersOf(given, path, errors);
  rejectUnknownKeys(Object.keys(others), ['labels', 'on', 'to'], path, errors);
  const wanted = Object.entries(membersOf(labels, `${path}.labels`, errors)).map(([name, value]) => {
    const error = validateSelector(name, String(value));
    if (error !== null) errors.push({ ...error, field: `${path}.labels.${name}` });
    return [name, String(value)] as const;
  });
  const receivers = listOf(to).flatMap((names) => parseRecipients(String(names)));
  for (const name of receivers) {
    if (name.includes('@') || known.includes(name)) continue;
    addError(errors, `${path}.to`, `${known.join(', ')}, or email addresses`, `names ${describeUnknown(name, known)}`);
  }
  if (receivers.length === 0) addError(errors, `${path}.to`, 'receivers', 'is missing: the rule notifies nobody');
  const events = on === null ? null : withIncludedEvents(readEventTypes(on, `${path}.on`, errors));
  if (events?.some(isClusterEvent) && receivers.join() === OWNER)
    addError(errors, `${path}.to`, 'receivers or email addresses', 'is only owner, but cluster problems have no owner');
  return {
    labels: Object.fromEntries(wanted),
    on: events,
    to: receivers,
  };
}

function readEventTypes(given: Json, path: string, errors: ValidationError[]): readonly RuleEvent[] {
  const known = [...RULE_EVENTS, ALL_PROBLEMS];
  const words = splitKeywords(given);
  if (words.length === 0) addError(errors, path, known.join(', '), 'is empty');
  return words.flatMap((word) => {
    if (word === ALL_PROBLEMS) return [...INCIDENT_EVENTS, ...CLUSTER_EVENT_NAMES];
    if (word === INCIDENTS) return 'incident';
    const happening = RULE_EVENTS.find((name) => name === word);
    if (happening === undefined) addError(errors, path, known.join(', '), `names ${describeUnknown(word, known)}`);
    return happening ?? [];
  });
}

/** Converts a list to one item per line, and an object to `name: value` lines. */
export function textOf(value: Json): string {
  if (Array.isArray(value)) return value.map(textOf).join('\n');
  if (!isJsonMap(value)) return String(value ?? '');
  const lines = Object.entries(value).map(([name, own]) => `${name}: ${textOf(own)}`);
  return lines.join('\n');
}

function listOf(given: Json): readonly Json[] {
  return Array.isArray(given) ? given : [given];
}

function membersOf(given: Json, path: string, errors: ValidationError[]): JsonMap {
  if (isJsonMap(given)) return given;
  addError(errors, path, 'a JSON object', 'is not an object');
  return {};
}

function rejectUnknownKeys(
  names: readonly string[],
  allowed: readonly string[],
  path: string,
  errors: ValidationError[],
): void {
  for (const name of names) addError(errors, path, allowed.join(', '), `has ${describeUnknown(name, allowed)}`);
}

function describeUnknown(name: string, known: readonly string[]): string {
  const nearest = nearestName(name, known);
  return `${JSON.stringify(name)}, which is not known${nearest === undefined ? '' : ` (did you mean ${nearest}?)`}`;
}

function addError(errors: ValidationError[], field: string, allowed: string, message: string): void {
  errors.push({ field, value: undefined, allowed, message });
}
