/**
 * Parses the rules file (`--messages-file`): named receivers, and rules that route notifications to them.
 *
 *   { "receivers": { "ops": { "type": "slack", "url_file": "/run/secrets/slack" } },
 *     "rules": [{ "labels": { "env": "prod" }, "on": ["failed", "recovered"], "to": ["ops", "ann@example.org"] }] }
 *
 * Validation errors omit option values, which may be secrets.
 */
import type { Fault } from '../base/errors.ts';
import { nearestName } from '../base/nearest-name.ts';
import { receiversIn } from '../jobs/addresses.ts';
import { isJsonMap, type Json, type JsonMap, wordsIn } from '../jobs/field-kinds.ts';
import { HAPPENINGS, type Happening } from '../jobs/happening.ts';
import { tagValueFault } from '../jobs/placement.ts';
import type { Receiver } from './messenger.ts';
import { RECEIVERS } from './receivers/receivers.ts';
import type { Rule } from './rules.ts';
import { OWNER } from './wishes.ts';

export interface RulesDocument {
  readonly receivers: ReadonlyMap<string, Receiver>;
  readonly rules: readonly Rule[];
}

export function readRules(document: Json, faults: Fault[]): RulesDocument {
  const place = 'messages-file';
  const { receivers = {}, rules = [], ...others } = membersOf(document, place, faults);
  refuseNames(Object.keys(others), ['receivers', 'rules'], place, faults);
  const opened = new Map<string, Receiver>();
  for (const [name, given] of Object.entries(membersOf(receivers, `${place}.receivers`, faults))) {
    const receiver = openReceiver(name, given, `${place}.receivers.${name}`, faults);
    if (receiver !== undefined) opened.set(name, receiver);
  }
  const known = [...Object.keys(isJsonMap(receivers) ? receivers : {}), OWNER];
  const read = listOf(rules).map((rule, index) => readRule(rule, known, `${place}.rules[${index}]`, faults));
  return { receivers: opened, rules: read };
}

function openReceiver(name: string, given: Json, place: string, faults: Fault[]): Receiver | undefined {
  const { type: written = '', ...options } = membersOf(given, place, faults);
  const types = Object.keys(RECEIVERS);
  const type = String(written).trim().toLowerCase();
  const kind = Object.hasOwn(RECEIVERS, type) ? RECEIVERS[type] : undefined;
  if (name === OWNER || name.includes('@')) {
    refuse(faults, place, 'a name without @, other than owner', 'is reserved for email recipients');
  }
  if (kind === undefined) {
    refuse(faults, `${place}.type`, types.join(', '), type === '' ? 'is missing' : `is ${asKnown(type, types)}`);
    return undefined;
  }
  const texts = Object.entries(options).map(([option, value]) => [option, textOf(value)]);
  const opened = kind.open(Object.fromEntries(texts), place);
  if (typeof opened === 'function') return { send: opened, readers: kind.readers, happenings: kind.happenings };
  faults.push(...opened.map((fault) => ({ ...fault, value: undefined })));
  return undefined;
}

function readRule(given: Json, known: readonly string[], place: string, faults: Fault[]): Rule {
  const { labels = {}, on = null, to = [], ...others } = membersOf(given, place, faults);
  refuseNames(Object.keys(others), ['labels', 'on', 'to'], place, faults);
  const wanted = Object.entries(membersOf(labels, `${place}.labels`, faults)).map(([name, value]) => {
    const fault = tagValueFault(name, String(value));
    if (fault !== null) faults.push({ ...fault, field: `${place}.labels.${name}` });
    return [name, String(value)] as const;
  });
  const receivers = listOf(to).flatMap((names) => receiversIn(String(names)));
  for (const name of receivers) {
    if (name.includes('@') || known.includes(name)) continue;
    refuse(faults, `${place}.to`, `${known.join(', ')}, or email addresses`, `names ${asKnown(name, known)}`);
  }
  if (receivers.length === 0) refuse(faults, `${place}.to`, 'receivers', 'is missing: the rule notifies nobody');
  return {
    labels: Object.fromEntries(wanted),
    on: on === null ? null : readHappenings(on, `${place}.on`, faults),
    to: receivers,
  };
}

function readHappenings(given: Json, place: string, faults: Fault[]): readonly Happening[] {
  const known = Object.keys(HAPPENINGS) as Happening[];
  const words = wordsIn(given);
  if (words.length === 0) refuse(faults, place, known.join(', '), 'is empty');
  return words.flatMap((word) => {
    const happening = known.find((name) => name === word);
    if (happening === undefined) refuse(faults, place, known.join(', '), `names ${asKnown(word, known)}`);
    return happening ?? [];
  });
}

/** Converts a list to one item per line, and an object to `name: value` lines. */
function textOf(value: Json): string {
  if (Array.isArray(value)) return value.map(textOf).join('\n');
  if (!isJsonMap(value)) return String(value ?? '');
  const lines = Object.entries(value).map(([name, own]) => `${name}: ${textOf(own)}`);
  return lines.join('\n');
}

function listOf(given: Json): readonly Json[] {
  return Array.isArray(given) ? given : [given];
}

function membersOf(given: Json, place: string, faults: Fault[]): JsonMap {
  if (isJsonMap(given)) return given;
  refuse(faults, place, 'a JSON object', 'is not an object');
  return {};
}

function refuseNames(names: readonly string[], allowed: readonly string[], place: string, faults: Fault[]): void {
  for (const name of names) refuse(faults, place, allowed.join(', '), `has ${asKnown(name, allowed)}`);
}

function asKnown(name: string, known: readonly string[]): string {
  const nearest = nearestName(name, known);
  return `${JSON.stringify(name)}, which is not known${nearest === undefined ? '' : ` (did you mean ${nearest}?)`}`;
}

function refuse(faults: Fault[], field: string, allowed: string, message: string): void {
  faults.push({ field, value: undefined, allowed, message });
}
