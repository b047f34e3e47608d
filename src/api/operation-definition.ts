/** The definition of one API operation (routes, role, parameters, response), and parameters that several share. */

import type { Schema, Shape } from '../base/json/shape.ts';
import type { Role } from '../jobs/role.ts';
import { ENQUEUE_OPTIONS, type EnqueueField, type OptionKind } from '../jobs/runs/enqueue-options.ts';
import { retryParts } from '../jobs/runs/retry.ts';
import {
  anyWord,
  durationUpToDay,
  numberUpTo,
  oneOf,
  plain,
  positiveUpToYears,
  type QueryParser,
  runId,
  runKey,
  runType,
  timeText,
  upToYears,
  wholeNumber,
  yesOrNo,
} from './query-parsers.ts';

export interface Param<Value = unknown> extends QueryParser<Value>, Privilege {
  readonly meaning: string;
  readonly isDeprecated?: true;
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

/** An object field of a request body, whose members have types of their own. */
export interface ObjectParam extends MapParam {
  readonly allowed: string;
  readonly schema: Schema;
}

export type Params = Readonly<Record<string, Param | MapParam>>;

export interface OperationDefinition {
  /** A one-line description for the reference, starting with a verb. */
  readonly does: string;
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
  /**
   * Writes refuse input that they would not read, and reads warn about it (`ignored-input.ts`). The exceptions:
   * - `dkron`: the body may also be a whole job, as Dkron's clients send it.
   * - `webhook`: any body and any unrelated parameter is accepted.
   * - `worker`: the handler checks each message, since those of a stream arrive later.
   * - `selection`: a read that refuses like the writes that it previews.
   */
  readonly input?: 'dkron' | 'webhook' | 'worker' | 'selection';
  readonly answer: Shape;
  /** The success status. Default: 200. */
  readonly status?: number;
  /** A second kind of successful response. */
  readonly otherAnswer?: { readonly status: number; readonly meaning: string; readonly shape: Shape };
  /** The response is an event stream or streamed text. */
  readonly isStream?: true;
  /** The request and the response are JSON lines, which are exchanged concurrently. HTTP only. */
  readonly isDuplex?: true;
  /** The request opens a WebSocket. `body` and `answer` describe its messages. HTTP only. */
  readonly isSocket?: true;
  /** The response is a file of this type. HTTP only. */
  readonly file?: 'application/gzip';
  /** What the operation modifies, if anything. */
  readonly changes?: 'jobs' | 'runs' | 'nodes' | 'limits' | 'cluster';
  /** The response hands attempts to a worker, which needs their real values whatever its role. */
  readonly isUnredacted?: true;
  /** Needs no token; the handler authenticates the caller itself. */
  readonly isOpen?: true;
  /** Any server can answer from its local state; see `dispatch.ts`. */
  readonly isRead?: true;
}

export function param<Value>(kind: QueryParser<Value>, meaning: string): Param<Value> {
  return { ...kind, meaning };
}

export const LABELS: MapParam = { isMap: true, meaning: 'job labels to match' };

/** Only for operations whose unknown fields 0.17 refuses too, so that it cannot take a preview for the write. */
export const PREVIEW = param(yesOrNo, '`true`: change nothing, and show what the request would affect');

export const PAGE = {
  _order: param(plain, '`ASC` or `DESC`'),
  _start: param(wholeNumber, 'index of the first item, from 0'),
  _end: param(wholeNumber, 'index after the last item'),
};

export const JOB_FILTERS = {
  metadata: LABELS,
  q: param(plain, 'a case-insensitive substring of the name or display name'),
  status: param(
    anyWord,
    'one or more of `success`, `failed`, `partially_failed`, `untriggered` and `missed`, comma-separated',
  ),
  disabled: param(anyWord, '`true` or `false`'),
  paused: param(yesOrNo, '`true` or `false`'),
  root: param(yesOrNo, '`true`: only the root jobs of workflows; `false`: all others'),
  find: param(plain, 'case-insensitive search words for names, labels and owner; the best matches come first'),
  _sort: param(
    oneOf(
      ...(['id', 'name', 'displayname', 'schedule', 'success_count', 'error_count'] as const),
      ...(['last_success', 'last_error', 'next'] as const),
    ),
    'the sort field; default: the name',
  ),
  ...PAGE,
};

export const WAIT_PARAMS = {
  wait: param(yesOrNo, '`false`: respond immediately with 202, as for a delayed run'),
  timeout: param(durationUpToDay, 'how long to wait for the run before responding with 202; default: `60m`'),
};

/** Query fields of operations that start a run. */
export const START_PARAMS = {
  ...WAIT_PARAMS,
  again: param(runId, 'the run that this request ID started; if it failed or was cancelled, the job runs again'),
};

export const ENQUEUE_PARAMS = Object.fromEntries(
  Object.values(ENQUEUE_OPTIONS).map(({ json, kind, meaning }) => [
    json,
    kind.type === 'map' || kind.type === 'retry'
      ? {
          isMap: true,
          meaning,
          ...(kind.type === 'retry' && { allowed: 'an object', schema: retryParts.shape.schema }),
        }
      : param(parserOf(kind), meaning),
  ]),
) as {
  readonly [Field in EnqueueField]: Field extends EnqueueField<'map'>
    ? MapParam
    : Field extends EnqueueField<'retry'>
      ? ObjectParam
      : Param<string | number>;
};

function parserOf(kind: Exclude<OptionKind, { readonly type: 'map' | 'retry' }>): QueryParser<string | number> {
  switch (kind.type) {
    // A time is resolved later, in the job's time zone.
    case 'time':
      return timeText;
    case 'duration':
      return kind.isPositive === true ? positiveUpToYears : upToYears;
    case 'key':
      return runKey;
    case 'name':
      return runType;
    case 'number':
      return numberUpTo(kind.max, 0);
    case 'word':
      return oneOf(...kind.words);
  }
}

export const OVERRIDE_PARAMS = {
  command: { ...param(plain, 'overrides the command of a `shell` job; runs in a shell'), role: 'operator' },
  env: { isMap: true, role: 'operator', meaning: 'additional environment variables for a `shell` job' },
  payload: param(plain, 'standard input, the `input` of a function, or an HTTP request body: a string or any JSON'),
  inputs: { isMap: true, meaning: 'values for the `inputs` of the job, by name' },
  tags: { isMap: true, role: 'operator', meaning: 'replaces all tags of the job' },
  node: param(plain, 'the name of the node to run on, which must match the tags'),
} as const satisfies Params;

/** Fields of each run in a batch. The runner role may set all of them. */
export const BATCH_RUN_PARAMS = {
  payload: OVERRIDE_PARAMS.payload,
  inputs: OVERRIDE_PARAMS.inputs,
  ...ENQUEUE_PARAMS,
} as const satisfies Params;

export const RETRY_PARAMS = {
  as_scheduled: param(
    yesOrNo,
    "`true`: retries keep a due time in the future, and run one at a time if the job's `concurrency` forbids overlaps",
  ),
};

export const CHECK_RETRY_PARAMS = {
  check_retry: param(yesOrNo, '`true`: add `retry_obstacle` to the runs, and the warnings of retrying them'),
  as_scheduled: param(yesOrNo, 'with `check_retry`: the option of the retry'),
};

export const MISSING_QUEUE_PARAMS = {
  missing: param(oneOf('empty'), '`empty`: if there is no such job, respond as for an empty queue instead of with 404'),
};
