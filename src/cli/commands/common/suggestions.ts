/** Adds "did you mean" and similar hints to errors about unknown names. */
import { CodedError } from '../../../base/errors.ts';
import { nearestName } from '../../../base/text/nearest-name.ts';
import type { Client } from '../../../client/client.ts';

/** Returns a suffix such as `; did you mean 'backup'?`, or '' if no known name is close. */
export function didYouMean(name: string, known: readonly string[]): string {
  const nearest = nearestName(name, known);
  return nearest === undefined ? '' : `; did you mean '${nearest}'?`;
}

/** Only this many jobs, in name order, are searched for a similar name. */
const JOBS_MAX = 1_000;
const NAMES_TIMEOUT_MS = 3_000;

const LISTS: Readonly<Record<string, string>> = {
  job: 'carillon job list',
  run: 'carillon run list',
  limit: 'carillon limit list',
  secret: 'carillon secret list',
  token: 'carillon token list',
  'join token': 'carillon join-token list',
  'agent identity': 'carillon node identities',
};

export async function withSuggestion(failure: unknown, { client, where }: Lookup): Promise<unknown> {
  if (!(failure instanceof CodedError) || failure.reason !== 'unknown-name') return failure;
  const { message, subject: { kind = '', name = '' } = {} } = failure;
  if (!Object.hasOwn(LISTS, kind)) return failure;
  const known = kind === 'job' || kind === 'run' ? await jobNames(client) : [];
  const list = `${LISTS[kind]}${where}`;
  const advice =
    kind === 'run' && known.includes(name)
      ? `; it is a job, and ${list} --job ${name} lists its runs`
      : (kind === 'job' && didYouMean(name, known)) || `; ${list} shows all`;
  return new CodedError('not-found', `${message}${advice}`, { cause: failure });
}

interface Lookup {
  readonly client: Client;
  /** The connection flags to append to a suggested command. */
  readonly where: string;
}

async function jobNames(client: Client): Promise<readonly string[]> {
  try {
    const call = { operation: 'list', query: { _end: String(JOBS_MAX) }, timeoutMs: NAMES_TIMEOUT_MS } as const;
    const jobs = JSON.parse((await client.call(call)).text) as readonly { readonly name: string }[];
    return jobs.map((job) => job.name);
  } catch {
    // The suggestion is optional.
    return [];
  }
}
