import { REASON_CHARACTERS_MAX } from '../jobs/execution.ts';
import { readSaidRetry, SAID_RETRY } from '../jobs/retry.ts';
import { AttemptFailure } from './attempt-failure.ts';

export interface FailOptions {
  /** `false` prevents retries; a duration such as `5m` sets the retry delay. Default: the job's retry policy. */
  readonly retry?: false | string;
}

/** Implements `fail()`, with which job code fails its attempt deliberately. */
export function failWork(reason: string, { retry }: FailOptions = {}): never {
  const retryInMs = readSaidRetry(retry);
  if (retry !== undefined && retryInMs === undefined) {
    throw new TypeError(`fail(): retry must be ${SAID_RETRY}, not ${JSON.stringify(retry)}`);
  }
  const text = String(reason).trim();
  throw new AttemptFailure(text.slice(0, REASON_CHARACTERS_MAX) || 'failed', text, null, 'failed', retryInMs);
}
