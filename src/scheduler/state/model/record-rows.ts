/** Row types for records: tokens, secrets, calendars and notification receivers. */

import type { Attributed } from '../../../jobs/caller.ts';
import type { Role } from '../../../jobs/role.ts';
import type { ReceiverRoute } from '../../../messages/stored-receivers.ts';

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
  /** Patterns of the concurrency limits that a job may use. */
  readonly limits?: readonly string[];
  /** NATS subjects, with NATS wildcards, that a job may subscribe or publish to. */
  readonly subjects?: readonly string[];
  /** The token adds no waiting run while the jobs in its scope have this many. */
  readonly maxWaiting?: number;
}

export interface Records {
  /** `token/<name>`: the permissions of the token's bearer. */
  readonly token: {
    /** SHA-256 of the token, hex. */
    readonly hash: string;
    /** The token's bcrypt hash, with which the built-in NATS checks a login. */
    readonly natsHash?: string;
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
  /** `receiver/<name>`: a notification channel. Its options are encrypted like a secret. */
  readonly receiver: ReceiverRoute & { readonly sealed: string };
  /** `dismissal/notifications`: notifications from before the row's last change need no attention. */
  readonly dismissal: { readonly isDismissed: true };
  /** `calendar/<name>`: times when jobs that use it do not run. */
  readonly calendar: CalendarRecord;
  /** `sign-out/<user in lower case>`: ends the sessions issued before the row's last change. */
  readonly 'sign-out': {
    /** The person signed out, as opposed to an admin ending the sessions. */
    readonly isOwn?: true;
  };
}

export const SIGN_OUTS_MAX = 10_000;

export type RecordKind = keyof Records;

/** A null value deletes the record. */
export type RecordChange = {
  readonly [Kind in RecordKind]: { readonly kind: Kind; readonly name: string; readonly value: Records[Kind] | null };
}[RecordKind] & {
  /** Refused if there is a record of this name. */
  readonly isNew?: true;
  /** For key rotation: the change applies only if the secret still has this ciphertext, and keeps its author. */
  readonly instead?: string;
};

export interface RecordRow<Kind extends RecordKind = RecordKind> extends Attributed {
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

interface Version {
  readonly closed: readonly string[];
  /** See `nextCalendarVersion`. Absent in commands. */
  readonly version?: number;
}

export interface CalendarRecord extends Version {
  /** Earlier versions, newest first. */
  readonly earlier?: readonly Version[];
}
