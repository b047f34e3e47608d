/** Checks of enqueue options that a parser of single values cannot make. */
import { CodedError } from '../../base/errors.ts';
import { levelOf } from '../../base/features.ts';
import { timeLimitMs } from '../../jobs/executor-kinds/job-limits.ts';
import { fullJob, type Job, type Json } from '../../jobs/job.ts';
import { isAtLeast } from '../../jobs/role.ts';
import {
  ENQUEUE_OPTIONS,
  type EnqueueOption,
  type EnqueueOptions,
  type OptionKind,
} from '../../jobs/runs/enqueue-options.ts';
import { formatDuration } from '../../jobs/schedule/time/duration.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import { insufficientRole } from '../access/authorize.ts';
import { coversLimit } from '../access/scope.ts';
import { invalidField } from '../query.ts';
import { type ApiContext, type ApiRequest, requireFeatureLevel } from '../request.ts';

/** A longer attempt holds a slot and the job's concurrency limits, so it needs the rights to edit the job. */
export function authorizeOptions(rights: ApiRequest['rights'], job: Job, { timeoutMs }: EnqueueOptions): void {
  if (rights === undefined || timeoutMs === undefined) return;
  const limitMs = timeLimitMs(fullJob(job)) || Number.POSITIVE_INFINITY;
  if (timeoutMs <= limitMs) return;
  const what = `an attempt_timeout above the job's ${formatDuration(limitMs)}`;
  if (!isAtLeast(rights.role, 'operator')) throw insufficientRole(rights, what, 'operator');
  const scope = rights.token?.value.limits;
  const foreign = scope && Object.keys(job.limits ?? {}).find((name) => !coversLimit(scope, name));
  if (foreign !== undefined)
    throw new CodedError('forbidden', `${what} needs a token that may use the limit ${foreign}`);
}

const GATED_OPTIONS = Object.entries<EnqueueOption>(ENQUEUE_OPTIONS).flatMap(([name, { json, feature }]) =>
  feature === undefined ? [] : [{ name: name as keyof EnqueueOptions, json, level: levelOf(feature) }],
);

/** Refuses the options that the cluster does not support yet. It queries the level at most once for each option. */
export class OptionGate {
  readonly #context: ApiContext;
  readonly #checks = new Map<string, Promise<void>>();

  constructor(context: ApiContext) {
    this.#context = context;
  }

  /** Returns undefined if there is nothing to wait for. */
  check(options: EnqueueOptions | undefined): Promise<unknown> | undefined {
    const { cluster } = this.#context.backend;
    const doubtful = GATED_OPTIONS.filter(
      ({ name, level }) => options?.[name] !== undefined && cluster.facts(level).level < level,
    );
    if (doubtful.length === 0) return undefined;
    for (const { json, level } of doubtful)
      if (!this.#checks.has(json)) this.#checks.set(json, requireFeatureLevel(this.#context, json, level));
    return Promise.all(doubtful.map(({ json }) => this.#checks.get(json)));
  }
}

export const ENTRY_NAME = /^[a-z0-9][\w.-]*$/i;

/** Errors omit the values, which may be credentials. */
export function checkMap(
  field: string,
  given: Json,
  { entriesMax, bytesMax }: Extract<OptionKind, { readonly type: 'map' }>,
): void {
  if (!isJsonMap(given)) throw invalidField(field, null, 'an object whose values are strings', 'is not an object');
  const entries = Object.entries(given);
  if (entries.length > entriesMax)
    throw invalidField(field, null, `${entriesMax} entries`, `has ${entries.length} entries`);
  for (const [name, value] of entries) {
    if (!ENTRY_NAME.test(name))
      throw invalidField(field, name, 'letters and digits, and after the first also . _ and -', 'is not a valid name');
    if (typeof value !== 'string') throw invalidField(`${field}.${name}`, null, 'a string', 'is not a string');
  }
  const bytes = Buffer.byteLength(JSON.stringify(given));
  if (bytes > bytesMax) throw invalidField(field, null, `${bytesMax} bytes as JSON`, `has ${bytes} bytes`);
}
