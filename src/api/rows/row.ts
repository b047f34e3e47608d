/** The types of operation definitions, and the request fields that several operations share. */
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

/** A query or body field, with its description for the reference. */
export interface Param<Value = unknown> extends QueryKind<Value>, Privilege {
  readonly meaning: string;
}

interface Privilege {
  /** The minimum role for setting this field, if higher than the operation's. */
  readonly role?: Role;
}

/** A map field: `metadata[key]=value` in a URL, or an object over NATS. See `readMetadata`. */
export interface MapParam extends Privilege {
  readonly meaning: string;
  readonly isMap: true;
}

export type Params = Readonly<Record<string, Param | MapParam>>;

export interface OperationRow {
  /** A one-line description for the reference, starting with a verb. */
  readonly does: string;
  /** The minimum role. */
  readonly role: Role;
  /** A higher minimum role for requests that omit the given query field. */
  readonly roleWithout?: Readonly<Record<string, Role>>;
  /** Methods and paths. Our client uses the first route for which it has all parameters. */
  readonly http: readonly string[];
  /** The subject below `carillon.<cluster>.api.`; null if HTTP only. */
  readonly nats: string | null;
  /** Query fields, in addition to `pretty` and `consistent`. */
  readonly query?: Params;
  /** Fields of the JSON body. Over NATS, they share one object with the name and query. */
  readonly fields?: Params;
  /** The schema of a body that is a whole document. Over NATS, it is the entire message. */
  readonly body?: Shape;
  /** The schema of a successful response. */
  readonly answer: Shape;
  /** The success status. Default: 200. */
  readonly status?: number;
  /** The response is an event stream or streamed text. */
  readonly isStream?: true;
  /** The response is a file of this type. HTTP only. */
  readonly file?: 'application/gzip';
  /** What the operation modifies, if anything. */
  readonly changes?: 'jobs' | 'runs' | 'nodes' | 'limits' | 'cluster';
  /** The required feature level. Default: 1. */
  readonly level?: number;
  /** Needs no token; the handler authenticates the caller itself. */
  readonly isOpen?: true;
  /** Any server can answer from its local state; see `operations.ts`. */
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

/** Filters and ordering for job lists. */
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

/** Query fields of operations that start a run. */
export const BEGINNING = {
  ...WAITING,
  again: param(runId, 'the run that this request id began: if it has failed or was stopped, the job runs once more'),
};

/** Enqueue options: start time, deduplication, ordering and priority. */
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

/** Per-run overrides of a job. */
export const ONE_RUN = {
  command: { ...param(plain, 'the command, for a shell; for jobs of the `shell` executor'), role: 'operator' },
  env: { isMap: true, role: 'operator', meaning: 'further variables of a `shell` job' },
  payload: param(plain, 'standard input, the `input` of a function, or the body of a request: a text, or any JSON'),
  inputs: { isMap: true, meaning: 'values for the `inputs` of the job, by name' },
  tags: { isMap: true, role: 'operator', meaning: 'in place of all tags of the job' },
  node: param(plain, 'the name of the node that runs it, one that has these tags'),
} as const satisfies Params;

/** Fields of each run in a batch. The runner role may set all of them. */
export const SUBMITTED = { payload: ONE_RUN.payload, inputs: ONE_RUN.inputs, ...TERMS } as const satisfies Params;
