/** What the table says of an operation, and of each field that it reads. Several operations read the fields at the end. */
import type { Shape } from '../../base/shape.ts';
import type { Role } from '../../jobs/role.ts';
import { ON_SAME_KEY, PRIORITY_MAX } from '../../jobs/run-terms.ts';
import {
  anyWord,
  durationUpToDay,
  numberUpTo,
  oneOf,
  plain,
  type QueryKind,
  runId,
  runKey,
  upToYears,
  wholeNumber,
  yesOrNo,
} from '../query-kinds.ts';

/** A field of the query, or of a body, with its meaning for the manual. */
export interface Param<Value = unknown> extends QueryKind<Value>, Privilege {
  readonly meaning: string;
}

interface Privilege {
  /** The least role that may give the field, if it is above that of the operation. */
  readonly role?: Role;
}

/** By `metadata[key]=value` in an address, by an object over NATS: `readMetadata` reads it. */
export interface MapParam extends Privilege {
  readonly meaning: string;
  readonly isMap: true;
}

export type Params = Readonly<Record<string, Param | MapParam>>;

export interface OperationRow {
  /** What it does, as a line for the manual; begins with a verb. */
  readonly does: string;
  /** The least role that may call it. */
  readonly role: Role;
  /** The least role for calls without one of these fields of the query, if it is above that of the operation. */
  readonly roleWithout?: Readonly<Record<string, Role>>;
  /** Methods and paths. Our own client takes the first for which it has all names. */
  readonly http: readonly string[];
  /** Below `carillon.<cluster>.api.`; null: not by NATS. */
  readonly nats: string | null;
  /** Fields of the query, beside `pretty` and `consistent`. */
  readonly query?: Params;
  /** What its body may say, as a JSON object; over NATS these stand beside the name. */
  readonly fields?: Params;
  /** What it is about is its body: over NATS too, where it stands bare. */
  readonly body?: Shape;
  /** Of a success. */
  readonly answer: Shape;
  /** The status of a success. Default: 200. */
  readonly status?: number;
  /** The answer comes as events without an end, or as text. */
  readonly isStream?: true;
  /** The answer is a file in this format, by HTTP alone. */
  readonly file?: 'application/gzip';
  /** What it changes; absent: nothing. */
  readonly changes?: 'jobs' | 'runs' | 'nodes' | 'limits' | 'cluster';
  /** The feature level from which on all servers can do it. Default: 1. */
  readonly level?: number;
  /** It asks for no token, and says itself who may call it. */
  readonly isOpen?: true;
  /** It looks at rows that any server has: see `look` in `operations.ts`. */
  readonly isRead?: true;
}

export function param<Value>(kind: QueryKind<Value>, meaning: string): Param<Value> {
  return { ...kind, meaning };
}

export const LABELS: MapParam = { isMap: true, meaning: 'labels that the job has' };

export const PAGE = {
  _order: param(plain, '`ASC` or `DESC`'),
  _start: param(wholeNumber, 'the first item of the page, from 0'),
  _end: param(wholeNumber, 'the first item after the page'),
};

/** Which jobs are listed, and in which order. */
export const WHICH_JOBS = {
  metadata: LABELS,
  q: param(plain, 'a part of the name or display name, in any case'),
  status: param(anyWord, '`success`, `failed`, `partially_failed`, `untriggered`, `missed`, or several with commas'),
  disabled: param(anyWord, '`true` or `false`'),
  paused: param(yesOrNo, '`true` or `false`'),
  find: param(plain, 'words that stand in its names, its labels or its owner, in any case; the best hits come first'),
  _sort: param(
    oneOf(
      ...(['id', 'name', 'displayname', 'schedule', 'success_count', 'error_count'] as const),
      ...(['last_success', 'last_error', 'next'] as const),
    ),
    'the field that gives the order; default: the name',
  ),
  ...PAGE,
};

export const WAITING = {
  wait: param(yesOrNo, '`false`: answer at once with 202, as for a run that begins later'),
  timeout: param(durationUpToDay, 'how long to wait for the end, at most and by default `60m`; then 202'),
};

/** Of calls that begin a run. */
export const BEGINNING = {
  ...WAITING,
  again: param(runId, 'the run that this request id began: if it has failed or was stopped, the job runs once more'),
};

/** When a run begins, and what becomes of it if there is another one like it. */
export const TERMS = {
  at: param(plain, 'when the run begins: a time to come, such as `2027-01-31T09:30:00Z`, `18:00` or `Monday 06:00`'),
  delay: param(upToYears, 'how much later the run begins, such as `10m`. Default: as the job says, else at once'),
  key: param(runKey, 'of the runs of the job with the same key one is open at a time. Default: that of the job'),
  concurrency_key: param(
    runKey,
    'the runs of the job with the same one go one after another, in the order in which they came',
  ),
  priority: param(
    numberUpTo(PRIORITY_MAX, 0),
    'among the waiting runs of the job: each step counts as much as a minute of waiting. Default: that of the job, `0`',
  ),
  on_same_key: param(
    oneOf(...ON_SAME_KEY),
    'if an open run has the key: `keep` that one; `update` a delayed one with the payload, inputs and other overrides of this call, keeping the rest; `postpone` does so too, and moves it to the `at` or `delay` of this call; `replace` it by another one. Default: `keep`',
  ),
  key_for: param(upToYears, 'how long the key stays taken at least, even if its run has ended'),
} as const satisfies Params;

/** What one run gets in place of what its job says. */
export const ONE_RUN = {
  command: { ...param(plain, 'the command, for a shell; for jobs of the `shell` executor'), role: 'operator' },
  env: { isMap: true, role: 'operator', meaning: 'further variables of a `shell` job' },
  payload: param(plain, 'standard input, the `input` of a function, or the body of a request: a text, or any JSON'),
  inputs: { isMap: true, meaning: 'values for the `inputs` of the job, by name' },
  tags: { isMap: true, role: 'operator', meaning: 'in place of all tags of the job' },
  node: param(plain, 'the name of the node that runs it, one that has these tags'),
} as const satisfies Params;

/** Of each of many runs: whoever may run a job may give these. */
export const SUBMITTED = { payload: ONE_RUN.payload, inputs: ONE_RUN.inputs, ...TERMS } as const satisfies Params;
