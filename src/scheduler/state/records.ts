/**
 * Records: named cluster-wide objects (tokens, secrets and calendars). To add a kind, extend `Records` and
 * `RECORDS_MAX`.
 */
import { noSuch } from '../../base/errors.ts';
import { isSameJson } from '../../base/same-json.ts';
import type { Signed } from '../../jobs/caller.ts';
import { RECORD_NAME, RECORD_NAME_PATTERN } from '../../jobs/letters.ts';
import type { Role } from '../../jobs/role.ts';
import { type Applied, type Applying, refused } from './applying.ts';
import { type CalendarRecord, isCalendarNamed, nextChange, nextVersion } from './calendars.ts';
import { keys } from './row-keys.ts';

/** Restrictions on a token; an absent field restricts nothing. */
export interface TokenLimits {
  /** Job name patterns, with `*` as a wildcard. */
  readonly jobs?: readonly string[];
  /** Labels that a job must all have. */
  readonly labels?: Readonly<Record<string, string>>;
  /** Node tags that a job must all require. */
  readonly nodes?: Readonly<Record<string, string>>;
  /** Allowed values of a job's `su`, which may also be unset. */
  readonly su?: readonly string[];
  /** Patterns of the secrets that a job may use, with `*` as a wildcard. */
  readonly secrets?: readonly string[];
}

export interface Records {
  /** `token/<name>`: the permissions of the token's bearer. */
  readonly token: {
    /** SHA-256 of the token, hex. */
    readonly hash: string;
    readonly role: Role;
    readonly limits?: TokenLimits;
    /** Absent if the token never expires. */
    readonly expiresMs?: number;
  };
  /** `secret/<name>`: a value that a job's options, headers and environment can refer to. */
  readonly secret: {
    /** Encrypted by `SecretBox`. */
    readonly sealed: string;
  };
  /** `calendar/<name>`: times when jobs that use it do not run. Since feature level 9. */
  readonly calendar: CalendarRecord;
}

export type RecordKind = keyof Records;

/** Maximum number of records per kind. */
const MOST: Readonly<Record<RecordKind, number>> = { token: 1_000, secret: 1_000, calendar: 1_000 };

/** A null value deletes the record. */
export type RecordChange = {
  readonly [Kind in RecordKind]: { readonly kind: Kind; readonly name: string; readonly value: Records[Kind] | null };
}[RecordKind] & {
  /** Refused if there is a record of this name. */
  readonly isNew?: true;
  /**
   * For key rotation: the previous ciphertext. The change is skipped if the secret no longer has it, and keeps the
   * secret's author.
   */
  readonly instead?: string;
};

export interface RecordRow<Kind extends RecordKind = RecordKind> extends Signed {
  readonly type: 'record';
  readonly name: string;
  readonly value: Records[Kind];
  readonly createdMs: number;
  readonly modifiedMs: number;
}

/** Record counts, and the index of the last entry that changed a record. Servers reload the records when it changes. */
export interface RecordCounts extends Partial<Readonly<Record<RecordKind, number>>> {
  readonly index: number;
}

const NAME = new RegExp(`^${RECORD_NAME_PATTERN}$`);

export function setRecord({ state, index, loggedMs, signature }: Applying, change: RecordChange): Applied {
  const { kind, name, value, isNew, instead } = change;
  const key = keys.record(kind, name);
  const known = state.get<RecordRow>(key);
  const calendar = kind === 'calendar' ? (known?.value as CalendarRecord | undefined) : undefined;
  const changed = nextChange(state.meta, loggedMs, calendar);
  const { [kind]: count = 0 } = state.meta.records ?? {};
  if (isNew === true && known !== undefined) return refused('conflict', `there is a ${kind} '${name}' already`);
  if (instead !== undefined) {
    const isSame = known !== undefined && 'sealed' in known.value && known.value.sealed === instead;
    if (isSame && value !== null) state.put(key, { ...known, value });
  } else if (value === null) {
    if (known === undefined) return refused('not-found', noSuch(kind, name));
    if (kind === 'calendar' && isCalendarNamed(state.meta, name))
      return refused('conflict', `jobs name calendar '${name}': change these first`);
    state.delete(key);
  } else {
    if (!NAME.test(name)) return refused('invalid', `'${name.slice(0, 80)}' is no name of a ${kind}: ${RECORD_NAME}`);
    if (known === undefined && count >= MOST[kind])
      return refused('overloaded', `there are ${MOST[kind]} ${kind}s already: delete one first`);
    // Calendars are often re-uploaded daily; an identical one must not cause replanning.
    if ('closed' in value && isSameJson(calendar?.closed, value.closed)) return DONE;
    const createdMs = known?.createdMs ?? loggedMs;
    const stored = 'closed' in value ? nextVersion(calendar, value, changed) : value;
    state.put(key, { type: 'record', name, value: stored, createdMs, modifiedMs: loggedMs, ...signature });
  }
  if (kind === 'calendar') state.meta = { ...state.meta, calendarsChanged: changed };
  const added = Number(state.get(key) !== undefined) - Number(known !== undefined);
  state.meta = { ...state.meta, records: { ...state.meta.records, [kind]: count + added, index } };
  return DONE;
}

const DONE: Applied = { result: { type: 'record' }, answer: { type: 'record' } };
