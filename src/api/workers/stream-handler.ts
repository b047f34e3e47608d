/**
 * Opens a worker's stream, on a WebSocket or a chunked request. Its first line states all that the worker holds, so it
 * finds or creates the lease as a poll does. Later lines go straight to that lease.
 */
import { CodedError } from '../../base/errors.ts';
import { LEADER_HEADER } from '../http-constants.ts';
import type { ApiContext, ApiRequest, ApiResponse, LineChannel } from '../request.ts';
import { awaitWork } from './handlers.ts';
import { LineReader } from './line-reader.ts';
import { readFirstLine } from './read-call.ts';
import { ServedJobs } from './served-jobs.ts';
import { endWithProblem, type SessionOptions, StreamSession } from './stream-session.ts';

const FIRST_LINE_MS = 8_000;

export async function handleWorkerStream(
  context: ApiContext,
  { channel, rights, authorization }: ApiRequest,
): Promise<ApiResponse> {
  if (channel === undefined) throw new CodedError('internal', 'this transport cannot carry a worker stream');
  const headers = { [LEADER_HEADER]: String(context.backend.isLeading()) };
  const { limits, hash = '' } = rights?.token?.value ?? {};
  const caller = {
    scope: limits === undefined ? '' : hash,
    authorization: rights?.hasToken === true && rights.token === undefined ? authorization : undefined,
  };
  if (channel.isSocket) channel.start(headers);
  const opening = openStream(context, channel, caller, headers);
  // Returning releases the HTTP request, of which thousands may otherwise wait for admission.
  if (channel.isSocket) opening.catch((error: unknown) => endWithProblem(context, channel, error));
  else await opening;
  return { status: channel.isSocket ? 101 : 200, headers, body: null };
}

/** Resolves once the first response line has been written. */
async function openStream(
  context: ApiContext,
  channel: LineChannel,
  caller: Pick<SessionOptions, 'scope' | 'authorization'>,
  headers: ApiResponse['headers'],
): Promise<void> {
  const { backend, clock } = context;
  const { isSocket } = channel;
  const reader = new LineReader(channel);
  const timer = isSocket ? clock.after(FIRST_LINE_MS, () => channel.end()) : undefined;
  const { seq, ...first } = readFirstLine(await reader.first().finally(() => timer?.cancel()));
  const receivedMs = clock.monotonic();
  const jobs = await ServedJobs.of(backend, first);
  const id = context.makeRequestId();
  // Chunked requests last 20 s each. Behind a load balancer, the lease must not follow them from server to server.
  const opens = (isSocket || backend.isLeading()) && !first.isLeaving ? 'here' : 'anywhere';
  const answer = await awaitWork(context, { ...first, id, waitMs: 0, opens }, jobs);
  if (!isSocket) channel.start(headers);
  const session = new StreamSession({ context, channel, jobs, call: { ...first, place: null, runs: [] }, ...caller });
  const { worker, place, runs } = first;
  const attempts = runs.map(({ execution, end }) => [execution, end === null ? 'running' : 'ended'] as const);
  const ageMs = clock.monotonic() - receivedMs;
  session.open(
    { id, worker, isSocket, seq, ageMs, place, attempts, lease: answer.place, validMs: answer.validMs },
    answer,
  );
  reader.passTo(session);
}
