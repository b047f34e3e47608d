/** The flags that `job add`, `update` and `copy` share, and how they change a job's definition. */

import { type Command, Option } from 'commander';
import { mergeFields } from '../../../api/queues/queue-document.ts';
import { definedFields } from '../../../base/defined-fields.ts';
import { CodedError } from '../../../base/errors.ts';
import { withoutImplied } from '../../../jobs/defaults.ts';
import { parentsIn } from '../../../jobs/dependencies.ts';
import { KEPT_VALUES } from '../../../jobs/kept-values.ts';
import { parseHeaders } from '../../../jobs/options/http-options.ts';
import { isJsonMap, type JsonMap } from '../../../jobs/values/field-types.ts';
import { WRITTEN_INPUT } from '../../../jobs/values/raw-input.ts';
import { type ClientFlags, collect } from '../common/session.ts';
import { missingEntryError } from './put-documents.ts';
import { addJobOptions, fieldNamed, fieldsOf, type JobFlags, removedAsNull } from './put-options.ts';

export interface EditFlags extends ClientFlags, JobFlags {
  readonly httpUrl?: string;
  readonly method?: string;
  readonly header?: readonly string[];
  readonly body?: string;
  readonly expectCode?: string;
  readonly expectBody?: string;
  readonly successExitCodes?: string;
  readonly noRetryExitCodes?: string;
  readonly reset?: readonly string[];
}

export const RESET_OPTION = [
  '--reset <field>',
  'return a field, such as timeout, to its default (repeatable)',
  collect,
] as const;

export function addEditOptions(command: Command): Command {
  addJobOptions(command);
  for (const option of [...command.options]) {
    // Registered only so that the error can show the right syntax.
    if (option.name() === 'name') option.hideHelp();
    if (!option.isBoolean()) continue;
    option.description += ` (--no-${option.name()} turns it off)`;
    command.addOption(new Option(`--no-${option.name()}`).hideHelp());
  }
  const noRetry = new Option('--no-retry-exit-codes <codes>', 'exit codes that are not retried, such as 2,64-78');
  // Commander would take it for the negation of a boolean flag.
  noRetry.negate = false;
  return command
    .option('--success-exit-codes <codes>', 'exit codes that count as success in addition to 0, such as 24')
    .addOption(noRetry)
    .option('--http-url <url>', 'the URL that an HTTP job requests; --url is the address of a Carillon server')
    .option('--method <method>', 'HTTP method (default for a new job: GET, or POST with --body)')
    .option('--header <header>', "request header, as 'Name: value' (repeatable; Name- removes a header)", collect)
    .option('--body <text>', 'request body')
    .option('--expect-code <codes>', 'status codes that count as success, such as 2xx or 200,404')
    .option('--expect-body <pattern>', 'regular expression that the response must match');
}

export interface Edit {
  /** Null resets a field, or removes an entry of a map. */
  readonly fields: JsonMap;
  readonly headers: readonly string[];
  /** The executor that the flags apply to, if they need a particular one. */
  readonly executor: 'http' | 'shell' | undefined;
}

export function readEdit(flags: EditFlags): Edit {
  const { httpUrl: url, method, header: headers = [], body, expectCode, expectBody, reset = [] } = flags;
  const fields = JSON.parse(JSON.stringify(fieldsOf(flags), removedAsNull)) as Record<string, JsonMap[string]>;
  if ('name' in fields) {
    const advice = 'carillon job add NAME creates a job, and carillon job copy NAME NEW saves it under another name';
    throw new CodedError('invalid', `--name cannot be used here: ${advice}`);
  }
  const http = JSON.parse(JSON.stringify({ url, method, body, expectCode, expectBody })) as JsonMap;
  const isHttp = Object.keys(http).length + headers.length > 0;
  const codes = definedFields({
    success_exit_codes: flags.successExitCodes,
    no_retry_exit_codes: flags.noRetryExitCodes,
  });
  const shellFlag = 'command' in fields ? 'command' : Object.keys(codes)[0]?.replaceAll('_', '-');
  if (isHttp && shellFlag !== undefined)
    throw new CodedError('invalid', `--${shellFlag} cannot be used with the options of an HTTP job`);
  const options: JsonMap = { ...optionsOf(fields), ...http, ...codes };
  if (isHttp || Object.keys(codes).length > 0 || 'executor_config' in fields)
    fields['executor_config'] = 'input' in options ? { [WRITTEN_INPUT]: null, ...options } : options;
  for (const word of new Set(reset)) {
    const field = fieldNamed(word);
    if (['name', 'command', 'executor', 'defaults'].includes(field))
      throw new CodedError('invalid', `--reset ${word}: this field cannot be reset`);
    if (field in fields) throw new CodedError('invalid', `--reset ${word}: another option sets this field`);
    fields[field] = null;
  }
  return { fields, headers, executor: isHttp ? 'http' : shellFlag === undefined ? undefined : 'shell' };
}

/** Throws if an entry to remove, as in `--tag zone-`, is in none of the jobs: it is probably a typo. */
export function checkRemovals(jobs: readonly JsonMap[], { fields }: Edit): void {
  for (const [field, given] of Object.entries(fields)) {
    if (!isJsonMap(given)) continue;
    const known = new Set(jobs.flatMap((job) => Object.keys(job[field] ?? {})));
    const missing = Object.keys(given).find((key) => given[key] === null && key !== WRITTEN_INPUT && !known.has(key));
    if (missing !== undefined)
      throw missingEntryError((jobs.length === 1 && jobs[0]) || {}, field, missing, [...known]);
  }
}

export function applyEdit(before: JsonMap, { fields, headers, executor: needed }: Edit): JsonMap {
  const executor = fields['executor'] ?? before['executor'] ?? needed ?? null;
  // Otherwise `--command` would move a container's work to the node itself.
  if (needed !== undefined && String(executor).toLowerCase() !== needed) {
    const advice = `set its options with --executor-config, or replace it with --executor ${needed}`;
    throw new CodedError('invalid', `job ${before['name']} has the executor ${executor}: ${advice}`);
  }
  const merged = Object.entries(mergeFields(before, { ...fields, executor }));
  // A server keeps these fields unless they are null.
  const job = Object.fromEntries(merged.filter(([name, value]) => value !== null || name in KEPT_VALUES)) as Record<
    string,
    JsonMap[string]
  >;
  // An implied `targets` gives way to a new tag count.
  if (!('targets' in fields || 'targets' in withoutImplied(before)) && 'targets' in withoutImplied(job))
    delete job['targets'];
  const request = needed === 'http' ? { executor_config: requestOf(optionsOf(job), headers) } : {};
  // `@manually` only stands for the lack of a trigger.
  const gainsParents = parentsIn(before).length === 0 && parentsIn(job).length > 0;
  const isUnscheduled = !job['schedule'] || (gainsParents && job['schedule'] === MANUAL && !('schedule' in fields));
  return { ...job, ...request, ...(isUnscheduled && { schedule: parentsIn(job).length > 0 ? '' : MANUAL }) };
}

const MANUAL = '@manually';

function optionsOf({ executor_config: options }: JsonMap): JsonMap {
  return isJsonMap(options) ? options : {};
}

/** A given header replaces the stored ones of the same name. */
function requestOf(options: JsonMap, given: readonly string[]): JsonMap {
  const request = { method: 'body' in options ? 'POST' : 'GET', ...options };
  if (given.length === 0) return request;
  const removed = given.filter((line) => /^[^:]+-$/.test(line));
  const added = parseHeaders(JSON.stringify(given.filter((line) => !removed.includes(line))));
  if (added === undefined) throw new CodedError('invalid', "--header: write 'Name: value'");
  const stored = parseHeaders(String(options['headers'] ?? ''));
  if (stored === undefined)
    throw new CodedError('invalid', "--header cannot edit this job's headers: use --executor-config headers=LINES");
  const names = [...removed.map((line) => line.slice(0, -1)), ...added.map(([name]) => name)];
  const kept = stored.filter(([name]) => !names.some((other) => other.toLowerCase() === name.toLowerCase()));
  return { ...request, headers: [...kept, ...added].map((header) => header.join(': ')).join('\n') };
}
