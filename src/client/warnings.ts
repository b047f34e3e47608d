/** Warnings about calls that work, but lose or change something. */
import { progressOf } from '../jobs/runs/progress.ts';

export interface Warning {
  /** Warnings of one kind are reported once. */
  readonly kind: string;
  readonly text: string;
}

export type Warn = (warning: Warning) => void;

/** Further kinds are not reported. */
const KINDS_MAX = 1_000;

export function oncePerKind(report: (text: string) => void): Warn {
  const reported = new Set<string>();
  return ({ kind, text }) => {
    if (reported.has(kind) || reported.size === KINDS_MAX) return;
    reported.add(kind);
    report(text);
  };
}

export function warnOfProgress(percent: unknown, text: unknown, warn: Warn): void {
  const wrong = typeof (percent ?? 0) !== 'number' ? percent : typeof (text ?? '') !== 'string' ? text : undefined;
  if (wrong !== undefined)
    warn({
      kind: 'progress type',
      text: `progress(percent, text) takes a number and a string, and ignores this ${typeof wrong}`,
    });
  const { length } = progressOf(null, text).text;
  if (typeof text === 'string' && text.trim().length > length)
    warn({ kind: 'long progress', text: `the text of progress() is shortened to ${length} characters` });
}

/** Finds the values, such as a Promise, Map or Set, that `json` holds as `{}`. `name` starts their paths. */
export function warnOfLostContent(value: unknown, json: string, name: string, warn: Warn): void {
  if (json.includes('{}')) visit(value, [name], warn);
}

const REMEDIES: Readonly<Record<string, string>> = {
  Promise: 'await it',
  Map: 'convert it with Object.fromEntries',
  Set: 'convert it to an array',
};
/** JSON keeps all that these contain. */
const INTACT = new Set(['Object', 'Number', 'String', 'Boolean']);

/** The value has been serialised, so it has no cycle, except behind a `toJSON`. */
function visit(value: unknown, path: (string | number)[], warn: Warn): void {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return;
  const members = value as Readonly<Record<string | number, unknown>>;
  if (typeof members['toJSON'] === 'function') return;
  let isEmpty = !Array.isArray(value);
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    isEmpty = false;
    path.push(key);
    visit(members[key], path, warn);
    path.pop();
  }
  if (!isEmpty) return;
  // Unlike `instanceof`, this also works for values from another realm, as under Jest.
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1);
  if (INTACT.has(tag)) return;
  const where = path.filter((part) => part !== '').join('.');
  const remedy = REMEDIES[tag] ?? 'convert it to plain data';
  warn({ kind: `${path[0]} ${tag}`, text: `the ${tag} in ${where} is sent as {}, without its content: ${remedy}` });
}
