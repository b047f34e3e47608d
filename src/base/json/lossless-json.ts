/** Serialises application data, and refuses the values whose content JSON would silently drop. */

/** Like `JSON.stringify`, but throws a `TypeError` for a Map, a Promise, NaN and the like. `name` starts its path. */
export function losslessJson(value: unknown, name = ''): string {
  const json = JSON.stringify(value);
  const loss = findLoss(value);
  if (loss === undefined) return json;
  const where = [name, ...loss.path].filter((part) => part !== '').join('.') || 'the request';
  throw new TypeError(`the ${loss.what} in ${where} has no JSON form: ${loss.remedy}`);
}

interface Loss {
  readonly what: string;
  readonly remedy: string;
  readonly path: (string | number)[];
}

const PLAIN_DATA = 'convert it to plain data';
/** These lose their content even if they have properties of their own, such as an error's `code`. */
const REMEDIES: ReadonlyMap<string, string> = new Map([
  ['Promise', 'await it'],
  ['Map', 'convert it with Object.fromEntries'],
  ['Set', 'convert it to an array'],
  ['Error', PLAIN_DATA],
]);
/** JSON keeps all that these contain. */
const INTACT: ReadonlySet<string> = new Set(['Object', 'Array', 'Number', 'String', 'Boolean']);

/** The value has been serialised, so it has no cycle, except behind a `toJSON`. */
function findLoss(value: unknown): Loss | undefined {
  if (typeof value === 'number' && !Number.isFinite(value))
    return { what: String(value), remedy: 'use a finite number or null', path: [] };
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return undefined;
  const members = value as Readonly<Record<string | number, unknown>>;
  const tag = tagOf(value);
  if (tag === 'Date' && Number.isNaN(Number(value)))
    return { what: 'invalid Date', remedy: 'use a valid date or null', path: [] };
  if (typeof members['toJSON'] === 'function') return undefined;
  if (!INTACT.has(tag) && (REMEDIES.has(tag) || Object.keys(value).length === 0))
    return { what: tag, remedy: REMEDIES.get(tag) ?? PLAIN_DATA, path: [] };
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    const loss = findLoss(members[key]);
    loss?.path.unshift(key);
    if (loss !== undefined) return loss;
  }
  return undefined;
}

/** Unlike `instanceof`, this also works for values from another realm, as under Jest. */
function tagOf(value: object): string {
  if (Object.getPrototypeOf(value) === Object.prototype) return 'Object';
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}
