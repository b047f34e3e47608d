/** The interface of a receiver (a notification channel). `receivers.ts` lists all receiver types. */

import type { ValidationError } from '../../base/errors.ts';
import type { Log } from '../../base/telemetry.ts';
import { withNearestName } from '../../base/text/nearest-name.ts';
import type { Happening } from '../../jobs/happening.ts';
import { type OptionTable, type OptionValues, readTable } from '../../jobs/options/option.ts';
import { OptionReader } from '../../jobs/options/option-reader.ts';
import type { RenderedNotification } from '../render.ts';
import type { Audience } from '../subscriptions.ts';
import type { MailServer } from '../system-smtp.ts';
import type { SendPost } from '../system-webhook.ts';

/** Resolves once the notification is delivered. Rejects with a reason that is free of secrets. */
export type Send = (rendered: RenderedNotification, tools: Tools, signal: AbortSignal) => Promise<void>;

export interface Tools {
  readonly post: SendPost;
  readonly publish: (subject: string, payload: string, signal: AbortSignal) => Promise<void>;
  /** Emails the notification, by default through the SMTP server in the settings. */
  readonly mail: (to: string, server?: MailServer) => Promise<void>;
  /** Returns ms since the Unix epoch. */
  readonly now: () => number;
  /** The signing key for receivers without their own; '' for none. */
  readonly secret: string;
  readonly cluster: string;
  readonly log: Pick<Log, 'warn'>;
}

export interface ReceiverKind {
  /** Description for the manual. */
  readonly does: string;
  readonly readers: Audience;
  /** The default event types, for rules without `on`. */
  readonly happenings: readonly Happening[];
  readonly options: OptionTable;
  readonly open: (given: Readonly<Record<string, string>>, path: string) => Opened;
}

/** The send function, or the validation errors of the options. */
export type Opened = Send | readonly ValidationError[];

export function receiverKind<Table extends OptionTable>(
  kind: Pick<ReceiverKind, 'does' | 'readers' | 'happenings'> & {
    readonly options: Table;
    readonly send: (options: OptionValues<Table>, ...rest: Parameters<Send>) => Promise<void>;
  },
): ReceiverKind {
  return {
    ...kind,
    open(given, path) {
      const reader = new OptionReader({ name: 'receiver', field: path }, given);
      const read = reader.result(readTable(kind.options, reader));
      if (read.type === 'faults') return read.faults;
      const { keys } = read.ignored;
      const known = Object.keys(kind.options);
      if (keys.length === 0) return (...rest) => kind.send(read.options, ...rest);
      return keys.map((key) => ({
        field: `${path}.${withNearestName(key, known)}`,
        value: undefined,
        allowed: known.join(', ') || 'no options',
        message: 'is not known',
      }));
    },
  };
}
