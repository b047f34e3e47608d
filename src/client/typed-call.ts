/** Derives each operation's request and response types from the operations table, and serializes requests. */

import type { MapParam, ObjectParam, OperationDefinition } from '../api/operation-definition.ts';
import { COMMON_QUERY, OPERATIONS, type OperationName } from '../api/operation-table.ts';
import { rejectEmptySelectors, SELECTORS } from '../api/selectors.ts';
import { CodedError } from '../base/errors.ts';
import { losslessJson } from '../base/json/lossless-json.ts';
import type { ValueOf } from '../base/json/shape.ts';
import { withNearestName } from '../base/text/nearest-name.ts';
import type { ClientCall } from './client.ts';

type Rows = typeof OPERATIONS;

/** Operations available over both HTTP and NATS that return a single response, unlike `logs` and `events`. */
export type CallName = {
  [Name in OperationName]: Rows[Name] extends { readonly isStream: true } | { readonly nats: null } ? never : Name;
}[OperationName];

/** The operations that return a list, paginated or not. */
export type ListName = { [Name in CallName]: [ItemOf<Name>] extends [never] ? never : Name }[CallName];

export type AnswerOf<Name extends OperationName> = ValueOf<Rows[Name]['answer']>;

export type ItemOf<Name extends OperationName> =
  AnswerOf<Name> extends readonly (infer Item)[]
    ? Item
    : AnswerOf<Name> extends { readonly items: readonly (infer Item)[]; readonly next: string | null }
      ? Item
      : never;

type Scalar = string | number | boolean;
type Labels = Readonly<Record<string, string>>;

type QueryOf<Name extends OperationName> = (Rows[Name] extends { readonly query: infer Query } ? Query : unknown) &
  typeof COMMON_QUERY;

/** The request body: a job, a list of jobs, or the operation's own fields. */
export type BodyOf<Name extends OperationName> = Rows[Name] extends { readonly body: infer Body }
  ? ValueOf<Body>
  : Rows[Name] extends { readonly fields: infer Fields }
    ? {
        readonly [Key in keyof Fields]?: Fields[Key] extends ObjectParam
          ? unknown
          : Fields[Key] extends MapParam
            ? Labels
            : unknown;
      }
    : never;

type WrittenQuery<Name extends OperationName> = {
  readonly [Key in keyof QueryOf<Name>]?: QueryOf<Name>[Key] extends MapParam ? Labels : Scalar;
};

interface Parts<Query, Body> {
  /** The name of the job, node, server or concurrency limit. */
  readonly name?: string;
  /** The id of the run or attempt. */
  readonly id?: string;
  readonly query?: Query;
  readonly body?: Body;
  /** For `put`: the `modified_index` that the job must still have, in quotes, such as `"7"`. */
  readonly ifMatch?: string;
  /** Idempotency key: repeating a write with the same id within ten minutes has no effect. Default: random. */
  readonly requestId?: string;
  /** Timeout for each response. Default: 30 s. */
  readonly timeoutMs?: number;
  /** Ends the call, including its retries. The `signal` of an execution that is passed whole is ignored. */
  readonly signal?: AbortSignal | string | null | undefined;
}

export type CallOf<Name extends OperationName> = Parts<WrittenQuery<Name>, BodyOf<Name>>;

/** Also accepts query parameters and body fields (unless the body is a job) at the top level, as NATS does. */
export type FlatCallOf<Name extends OperationName> =
  | CallOf<Name>
  | (CallOf<Name> & WrittenQuery<Name> & (Rows[Name] extends { readonly fields: unknown } ? BodyOf<Name> : unknown));

type Members = Readonly<Record<string, unknown>>;

/** Serializes a request. Throws `invalid` for an unknown member, which would not be sent. */
export function serializeCall<Name extends OperationName>(operation: Name, call: CallOf<Name> = {}): ClientCall {
  const { name, id, query, body, ifMatch, requestId, timeoutMs, signal, ...topLevel }: Parts<Members, unknown> = call;
  const row: OperationDefinition | undefined = OPERATIONS[operation];
  if (row === undefined)
    throw new CodedError('invalid', `there is no operation ${withNearestName(operation, Object.keys(OPERATIONS))}`);
  const pathParams = row.http.flatMap((route) => route.match(/:\w+/g) ?? []);
  const takesId = pathParams.includes(':id');
  const takesName = row.body !== undefined || pathParams.some((pathParam) => pathParam !== ':id');
  const isNamed = (takesName && name !== undefined) || (takesId && id !== undefined);
  // Applications may pass a whole job or run from a response, as in `call('run', job)`.
  const isResource = isNamed && 'created_at' in topLevel;
  const others: Members = isResource ? {} : topLevel;
  const given: Members = {
    ...others,
    ...(takesName || isResource ? {} : { name }),
    ...(takesId || isResource ? {} : { id }),
  };
  const known = { ...row.query, ...COMMON_QUERY };
  const names = Object.keys({ ...known, ...row.fields });
  const unknown = Object.keys(given).filter((member) => given[member] !== undefined && !names.includes(member));
  if (unknown.length > 0) {
    const text = unknown.map((member) => withNearestName(member, names)).join(', ');
    throw new CodedError('invalid', `${operation}: unknown members: ${text}; known: ${names.join(', ')}`);
  }
  const fields = pick(others, row.fields);
  const fullBody = Object.keys(fields).length === 0 ? body : { ...fields, ...(body as object | undefined) };
  const fullQuery = { ...pick(others, known), ...query };
  if (operation in SELECTORS) rejectEmptySelectors(operation, { ...fullQuery, ...Object(fullBody) });
  const json = losslessJson(fullBody);
  return {
    ...(name === undefined ? {} : { name }),
    ...(id === undefined ? {} : { id }),
    ...(ifMatch === undefined ? {} : { ifMatch }),
    ...(requestId === undefined ? {} : { requestId }),
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
    ...(signal && typeof signal === 'object' ? { signal } : {}),
    operation,
    query: writeQuery(fullQuery),
    ...(fullBody === undefined ? {} : { body: json }),
  };
}

function pick(members: Members, known: object = {}): Members {
  return Object.fromEntries(Object.entries(members).filter(([name]) => Object.hasOwn(known, name)));
}

function writeQuery(query: Members): Readonly<Record<string, string>> {
  const fields = Object.entries(query).flatMap(([name, value]) => {
    if (value === undefined) return [];
    if (value instanceof Date) return [[name, value.toJSON() ?? String(value)]];
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return [[name, String(value)]];
    return Object.entries(value).map(([key, one]) => [`${name}[${key}]`, one]);
  });
  return Object.fromEntries(fields);
}

/** Calls API operations by name, as `Connection` does. */
export interface OperationCaller {
  call<Name extends CallName>(operation: Name, call?: FlatCallOf<Name>): Promise<AnswerOf<Name>>;
}
