/** What admins keep under a name for the whole cluster, such as tokens of clients. A new kind is an entry of `Records` and of `MOST`. */
import { noSuch } from '../../base/errors.ts';
import { isSameJson } from '../../base/same-json.ts';
import type { Signed } from '../../jobs/caller.ts';
import { RECORD_NAME, RECORD_NAME_PATTERN } from '../../jobs/letters.ts';
import type { Role } from '../../jobs/role.ts';
import { type Applied, type Applying, refused } from './applying.ts';
import { type CalendarRecord, isCalendarNamed, nextChange, nextVersion } from './calendars.ts';
import { keys } from './row-keys.ts';

/** What a token is for; absent fields limit nothing. */
export interface TokenLimits {
  /** Names of jobs, in which `*` stands for any text. */
  readonly jobs?: readonly string[];
  /** Labels that a job has, all of them. */
  readonly labels?: Readonly<Record<string, string>>;
  /** Tags that a job asks of its nodes, all of them. */
  readonly nodes?: Readonly<Record<string, string>>;
  /** What `su` of a job may say, beside nothing. */
  readonly su?: readonly string[];
  /** Names of secrets that a job may name, in which `*` stands for any text. */
  readonly secrets?: readonly string[];
}

export interface Records {
  /** `token/<name>`: what a client may do who brings it. */
  readonly token: {
    /** SHA-256 of the token, hex. */
    readonly hash: string;
    readonly role: Role;
    readonly limits?: TokenLimits;
    /** Absent: never. */
    readonly expiresMs?: number;
  };
  /** `secret/<name>`: what options, headers and environment of jobs can name. */
  readonly secret: {
    /** As `SecretBox` has sealed it. */
    readonly sealed: string;
  };
  /** `calendar/<name>`: when jobs that name it do not run. Known from level 9 on. */
  readonly calendar: CalendarRecord;
}

export type RecordKind = keyof Records;

/** How many there may be. */
const MOST: Readonly<Record<RecordKind, number>> = { token: 1_000, secret: 1_000, calendar: 1_000 };

/** Null: it is deleted. */
export type RecordChange = {
  readonly [Kind in RecordKind]: { readonly kind: Kind; readonly name: string; readonly value: Records[Kind] | null };
}[RecordKind] & {
  /** Refused if there is a record of this name. */
  readonly isNew?: true;
  /** Of a secret that is encrypted anew: as it was. One that was set or deleted meanwhile stays as it is, and so does who has set it. */
  readonly instead?: string;
};

export interface RecordRow<Kind extends RecordKind = RecordKind> extends Signed {
  readonly type: 'record';
  readonly name: string;
  readonly value: Records[Kind];
  readonly createdMs: number;
  readonly modifiedMs: number;
}

/** How many records there are, and the index of the last entry that changed one: servers read them anew when it moves. */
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
    // Jobs put calendars again each day, and no job has to be planned anew for that.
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
