/** Fills a job's inputs from the query string of a webhook delivery. */
import { CodedError } from '../../base/errors.ts';
import { nearestName } from '../../base/text/nearest-name.ts';
import type { Job, Json } from '../../jobs/job.ts';
import { shorten } from '../json.ts';
import { COMMON_QUERY, OPERATIONS } from '../operation-table.ts';
import type { Query } from '../request.ts';

const ABBREVIATION_LENGTH_MIN = 3;

export interface QueryInputs {
  /** Sorted by name, and not validated yet. */
  readonly inputs: Readonly<Record<string, Json>>;
  /** The parameters that are no inputs. */
  readonly others: Query;
}

/**
 * Throws for a parameter that is meant for an input but cannot set it, since the run would use the default instead.
 * Senders add parameters of their own, such as `?source=ci`, so the others only cause a warning.
 */
export function readQueryInputs(job: Job, query: Query, hasSecret: boolean): QueryInputs {
  const known = Object.keys(job.inputs ?? {});
  const inputs: [string, Json][] = [];
  const others: [string, unknown][] = [];
  for (const name of Object.keys(query).sort()) {
    const value = query[name];
    const isReserved = Object.hasOwn(OPERATIONS.hook.query, name) || Object.hasOwn(COMMON_QUERY, name);
    const meant = isReserved ? undefined : known.includes(name) ? name : resembledInput(name, known);
    if (meant === undefined) others.push([name, value]);
    else if (meant !== name) throw refusal(name, `is not an input of job '${job.name}': did you mean ${meant}?`);
    else if (typeof value !== 'string') throw refusal(name, 'is given more than once');
    else if (hasSecret || job.webhookInputs?.includes(name) === true) inputs.push([name, value]);
    else throw refusal(name, `is not covered by the signature: to accept it, add it to the job's webhook_inputs`);
  }
  return { inputs: Object.fromEntries(inputs), others: Object.fromEntries(others) };
}

/** Finds misspellings, and abbreviations in either direction. */
function resembledInput(name: string, known: readonly string[]): string | undefined {
  const startsWith = (long: string, short: string): boolean =>
    short.length >= ABBREVIATION_LENGTH_MIN && long.toLowerCase().startsWith(short.toLowerCase());
  return nearestName(name, known) ?? known.find((input) => startsWith(name, input) || startsWith(input, name));
}

function refusal(name: string, problem: string): CodedError {
  return new CodedError('invalid', `the query parameter ${shorten(name, 60)} ${problem}`);
}
