/** Typed keys and key ranges for the kinds of rows in `row-kinds.ts`. */
import { cacheLast } from '../../../base/cache-last.ts';
import { partsOfRun, uidFromKey, uidKey } from '../../../jobs/ids.ts';
import { escaped, padded } from './key-parts.ts';
import type { RecordKind, RecordRow } from './record-rows.ts';
import { KIND_NAMES, type KindName, labelOfKind, ROW_KINDS } from './row-kinds.ts';
import type { RowKey, StateRow } from './state-row.ts';

export type RowOfKind<Kind extends KindName> = Kind extends RecordKind
  ? RecordRow<Kind>
  : Extract<StateRow, { readonly type: (typeof ROW_KINDS)[Kind]['type'] }>;

export type KeyOfKind<Kind extends KindName> = RowKey<RowOfKind<Kind>>;

type TypedKeys = {
  readonly [Kind in keyof typeof ROW_KINDS]: (typeof ROW_KINDS)[Kind]['key'] extends (...parts: infer Parts) => string
    ? (...parts: Parts) => KeyOfKind<Kind>
    : KeyOfKind<Kind>;
};

const declared = Object.fromEntries(KIND_NAMES.map((kind) => [kind, ROW_KINDS[kind].key])) as TypedKeys;

export const keys = {
  ...declared,
  runById: cacheLast((id) => declared.run(...partsOfRun(id))),
  record: <Kind extends RecordKind>(kind: Kind, name: string) => `${kind}/${escaped(name)}` as RowKey<RecordRow<Kind>>,
  workflowsOfJob: (uid: string): KeyRange => rangeOf('workflow', uidKey(uid)),
  /** The keys of a time index, up to and including `untilMs`. */
  until: (index: 'due' | 'later' | 'deadline' | 'message' | 'check', untilMs: number): KeyRange => [
    `${index}/`,
    `${index}/${padded(untilMs + 1, 15)}`,
  ],
  partsOfDue: (key: string): [uid: string, nextMs: number] => [uidOfKey(key), Number(key.split('/')[1])],
  /** Returns the uid at the end of a key, such as a status key. */
  uidAtEnd: (key: string) => uidOfKey(key),
};

/** The kinds whose rows have a prefix to themselves. */
export type ScannedKind = Exclude<
  KindName,
  'activity' | 'activityPage' | 'meta' | 'ended' | 'statisticsOrder' | 'joinTokens'
>;

export type KeyRange = [from: string, to: string];

/** The keys of a kind, or those that continue after `part`. The end is exclusive: `0` is the character after `/`. */
export function rangeOf(kind: ScannedKind, part?: string): KeyRange {
  const prefix = part === undefined ? labelOfKind(kind) : `${labelOfKind(kind)}/${part}`;
  return [`${prefix}/`, `${prefix}0`];
}

/** The start of a kind's keys, or its only key. */
export function prefixOf(kind: KindName): string {
  const { key } = ROW_KINDS[kind];
  return typeof key === 'string' ? key : `${labelOfKind(kind)}/`;
}

/** Returns a key without the name of its kind. */
export function afterPrefix(key: string): string {
  return key.slice(key.indexOf('/') + 1);
}

function uidOfKey(key: string): string {
  const uid = uidFromKey(key.slice(key.lastIndexOf('/') + 1));
  if (uid === undefined) throw new Error(`no uid in key ${key}`);
  return uid;
}
