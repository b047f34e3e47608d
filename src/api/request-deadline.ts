/**
 * Request deadlines (`Carillon-Until`). A disconnected NATS client buffers requests and may send them hours later, when
 * the caller has given up and the request ID has expired.
 */
import { writeInstant } from '../jobs/schedule/time/instant.ts';
import { shorten } from './json.ts';
import { invalid, problem } from './problem.ts';
import { instant } from './query-parsers.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, wallClockIn } from './request.ts';

export const UNTIL_HEADER = 'Carillon-Until';

/** Returns a 408 response if the deadline has passed. Throws if the header is invalid. */
export function rejectExpired(context: ApiContext, { until }: ApiRequest): ApiResponse | undefined {
  if (until === undefined) return undefined;
  const clock = wallClockIn(context);
  const untilMs = instant.read(until.trim())?.(clock);
  if (untilMs === undefined) {
    const fault = { field: UNTIL_HEADER, value: shorten(until, 100), allowed: instant.allowed };
    throw invalid('the headers', [{ ...fault, message: 'is not allowed' }]);
  }
  const { nowMs } = clock;
  if (nowMs <= untilMs) return undefined;
  const times = `its deadline was ${writeInstant(untilMs)}, and the server time is ${writeInstant(nowMs)}`;
  return problem(
    'invalid',
    `nothing was done because the request expired: ${times}. Send it again, or check for clock skew`,
    {
      status: 408,
    },
  );
}
