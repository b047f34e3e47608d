/** Keeps the API token from a site that the user has passed to `--url` in place of the job's own `url` option. */
import { CodedError } from '../../../base/errors.ts';
import { kindOf } from '../../../jobs/executor-kinds/executor-kinds.ts';
import { isJsonMap } from '../../../jobs/values/field-types.ts';
import { type ClientFlags, type Document, isOtherSite } from '../common/session.ts';

/** Whether the document's executor requires the option `url`, and the document does not set it. */
export function lacksUrl({ executor, executor_config: options }: Document): boolean {
  const isRequired = kindOf(String(executor).toLowerCase())?.options['url']?.isNeeded === true;
  return isRequired && !(isJsonMap(options) && options['url']);
}

export const URL_ADVICE = '--url is the address of a Carillon server, and --http-url that of an HTTP job';

/** Call before the first request. A stored job has its URL, so the flags alone do not reveal the mistake. */
export async function refuseOtherSite(flags: ClientFlags): Promise<void> {
  if (flags.url === undefined || !(await isOtherSite(flags))) return;
  const proxy = 'if a proxy hides the server, set CARILLON_URL instead';
  throw new CodedError('invalid', `the response is not from Carillon: ${URL_ADVICE}; ${proxy}`);
}

export function misplacedUrlError(): CodedError {
  const advice = "set the job's URL with --executor-config url=URL";
  return new CodedError(
    'invalid',
    `executor_config.url is missing, and --url is the address of a Carillon server: ${advice}`,
  );
}
