/** Describes an executor: the options that jobs can set, what a run can override, and what a node needs to run it. */

import { TIMEOUT_MS_MAX } from '../options/http-options.ts';
import type { OptionTable } from '../options/option.ts';
import { parsed } from '../options/option.ts';
import type { OptionReader } from '../options/option-reader.ts';
import { secondsOrDuration } from '../options/option-reader.ts';

export interface ExecutorKind<Table extends OptionTable = OptionTable> {
  /** The name shown in the web UI. */
  readonly label: string;
  /** The description in the reference. */
  readonly meaning: string;
  readonly options: Table;
  /** The option that defines the work, such as `command` or `url`. */
  readonly task: string;
  /** The option that a run's payload replaces, or null if payloads are not supported. */
  readonly payload: Payload | null;
  /** Whether the job field `memory` can be enforced. */
  readonly hasMemoryLimit: boolean;
  /** Additional npm packages that must be installed on the node. */
  readonly needs?: readonly string[];
  readonly sameAs?: string;
  /** Validation that involves several options. */
  readonly check?: (values: never, reader: OptionReader) => void;
}

export interface Payload<Name extends string = string> {
  readonly option: Name;
  /** Alternative forms of the option, which are ignored when a payload is given. */
  readonly replaces?: readonly Name[];
  readonly isBase64?: true;
  /** The payload is any JSON value rather than a string. */
  readonly isJson?: true;
}

/** Checks at compile time that `task` and `payload` refer to options in the table. */
export function executorKind<Table extends OptionTable>(
  kind: ExecutorKind<Table> & {
    readonly task: keyof Table & string;
    readonly payload: Payload<keyof Table & string> | null;
  },
): ExecutorKind<Table> {
  return kind;
}

/** The `timeout` option of remote calls, parsed to ms from seconds or a duration. 0 means the longest possible. */
export const REQUEST_TIMEOUT = parsed(
  { meaning: 'time limit for each attempt; a number without a unit means seconds', standard: '`30s`' },
  {
    type: 'duration',
    parse: parseRequestTimeout,
    allowed: 'seconds, such as 30, or a duration such as 90s; 0 for no limit',
    otherwise: 30_000,
  },
);

function parseRequestTimeout(text: string): number | undefined {
  const limitMs = secondsOrDuration(text);
  if (limitMs === undefined || !(limitMs >= 0)) return undefined;
  return limitMs === 0 ? TIMEOUT_MS_MAX : Math.min(Math.max(1, Math.round(limitMs)), TIMEOUT_MS_MAX);
}
