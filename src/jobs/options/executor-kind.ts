/** Describes an executor: the options that jobs can set, what a run can override, and what a node needs to run it. */
import type { OptionTable } from './option.ts';
import type { OptionReader } from './option-reader.ts';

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
  /** The executor for which this one is an alias. */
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
