/** Reads a selector for a `FakeCluster`, and refuses by name what only a server can evaluate. */
import { CodedError } from '../base/errors.ts';
import { RUN_PHASES } from '../jobs/run.ts';
import { RUN_ATTRIBUTES } from '../jobs/runs/run-attributes.ts';
import { COUNT_FIELDS, SELECTOR_FIELDS } from '../jobs/runs/selector-fields.ts';
import { parseDuration } from '../jobs/schedule/time/duration.ts';
import { headerOf, isActive, isOwed, phaseOf, type SelectableRun, timeOf } from './fake-listing.ts';
import type { EnqueueOptions } from './options.ts';

export type Query = Readonly<Record<string, string | undefined>>;
export type LabelsOf = (queue: string) => Readonly<Record<string, string>>;
type Test = (run: SelectableRun) => boolean;
type Reader = (run: SelectableRun) => unknown;

const OPTION_FIELDS = [...Object.keys(RUN_ATTRIBUTES), 'key', 'concurrency_key'];
const PHASE_NAMES = [...RUN_PHASES, 'active', 'finished', 'owed'];

export function unsupported(what: string): Error {
  return new Error(`FakeCluster does not support ${what}: test it against carillon dev`);
}

export function invalid(field: string, value: string, allowed: string): CodedError {
  return new CodedError('invalid', `${field} "${value}": is not allowed; allowed: ${allowed}`);
}

export function phasesOf({ phase }: Query): readonly string[] {
  return phase?.split(',').map((name) => name.trim().toLowerCase()) ?? [];
}

/** Returns what a count by this field groups by. */
export function readerOf(field: string, labelsOf: LabelsOf): Reader {
  const [, kind, name = ''] = /^(header|label):(.+)$/s.exec(field) ?? [];
  if (kind !== undefined) return (run) => (kind === 'header' ? headerOf(run, name) : labelsOf(run.queue)[name]);
  if (OPTION_FIELDS.includes(field)) return ({ options }) => options[field as keyof EnqueueOptions];
  if (field === 'job') return ({ queue }) => queue;
  if (field === 'phase') return phaseOf;
  // No schedule of a fake enqueues a run.
  if (field === 'schedule_key') return () => undefined;
  if (COUNT_FIELDS.some((known) => known === field)) throw unsupported(`the field ${field}`);
  throw invalid('by', field, `${COUNT_FIELDS.join(', ')}, label:NAME or header:NAME`);
}

/** Returns one test for each field of the selector. */
export function readSelector(selector: Query, labelsOf: LabelsOf): Test[] {
  return Object.entries(selector).map(([field, value = '']): Test => {
    const equals = (by: string, ...wanted: readonly unknown[]): Test => {
      const read = readerOf(by, labelsOf);
      return (run) => wanted.includes(read(run));
    };
    if (value === '') throw new CodedError('invalid', `${field} is empty: give it a value, or omit it`);
    const [, label] = /^metadata\[(.+)\]$/s.exec(field) ?? [];
    if (label !== undefined) return equals(`label:${label}`, value);
    switch (field) {
      case 'run':
        return ({ id }) => id === value;
      case 'type':
        return equals(field, ...value.split(',').map((name) => name.trim()));
      case 'phase':
        return phaseTest(phasesOf(selector));
      case 'header': {
        const [, name, wanted] = /^([^=]+)=(.+)$/s.exec(value) ?? [];
        if (name === undefined) throw invalid(field, value, 'name=value, such as tenant=acme');
        return equals(`header:${name}`, wanted);
      }
      case 'since':
      case 'until':
      case 'due_since':
      case 'due_until':
        return timeTest(field, value);
      default:
        if (field === 'text' || !Object.hasOwn(SELECTOR_FIELDS, field)) throw unsupported(`the field ${field}`);
        return equals(field, value);
    }
  });
}

function phaseTest(names: readonly string[]): Test {
  const unknown = names.find((name) => !PHASE_NAMES.includes(name));
  if (unknown !== undefined) throw invalid('phase', unknown, PHASE_NAMES.join(', '));
  return (run) =>
    names.includes(phaseOf(run)) ||
    names.includes(isActive(run) ? 'active' : 'finished') ||
    (names.includes('owed') && isOwed(run));
}

function timeTest(field: string, value: string): Test {
  const isDue = field.startsWith('due_');
  const durationMs = value === 'now' ? 0 : parseDuration(value);
  const instantMs = /T.*(Z|[+-]\d\d:\d\d)$/.test(value) ? Date.parse(value) : Number.NaN;
  const limitMs = durationMs === undefined ? instantMs : Date.now() + (isDue ? durationMs : -durationMs);
  if (Number.isNaN(limitMs)) throw unsupported(`${field} "${value}", which is neither a duration nor RFC 3339`);
  return (run) => {
    const ms = isDue ? run.history.dueMs : timeOf(run);
    return field.endsWith('since') ? ms >= limitMs : ms <= limitMs;
  };
}
