/** Keeps the API token from a site that the user has passed to `--url` in place of the job's own `url` option. */
import { CodedError } from '../../../base/errors.ts';
import { kindOf } from '../../../jobs/executor-kinds/executor-kinds.ts';
import { isJsonMap } from '../../../jobs/values/field-types.ts';
import type { Document } from '../common/session.ts';

/** Whether the document's executor requires the option `url`, and the document does not set it. */
export function lacksUrl({ executor, executor_config: options }: Document): boolean {
  const isRequired = kindOf(String(executor).toLowerCase())?.options['url']?.isNeeded === true;
  return isRequired && !(isJsonMap(options) && options['url']);
}

export function misplacedUrlError(): CodedError {
  const advice = "set the job's URL with --executor-config url=URL";
  return new CodedError(
    'invalid',
    `executor_config.url is missing, and --url is the address of a Carillon server: ${advice}`,
  );
}
