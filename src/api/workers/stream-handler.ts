/**
 * Opens a worker's stream, on a WebSocket or a chunked request. Its first line states all that the worker holds, so it
 * finds or creates the lease as a poll does. Later lines go straight to that lease.
 */
import { CodedError } from '../../base/errors.ts';
import { LEADER_HEADER } from '../http-constants.ts';
import type { ApiContext, ApiRequest, ApiResponse } from '../request.ts';
import { awaitWork } from './handlers.ts';
import { LineReader } from './line-reader.ts';
import { readFirstLine } from './read-call.ts';
import { ServedJobs } from './served-jobs.ts';
import { StreamSession } from './stream-session.ts';

const FIRST_LINE_MS = 8_000;

/** Resolves once the first response line has been written. */
export async function handleWorkerStream(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend, clock } = context;
  const { channel, rights, authorization } = request;
  if (channel === undefined) throw new CodedError('internal', 'this transport cannot carry a worker stream');
  const { isSocket } = channel;
  const isLeader = backend.isLeading();
  const headers = { [LEADER_HEADER]: String(isLeader) };
  if (isSocket) channel.start(headers);
  const reader = new LineReader(channel);
  const timer = isSocket ? clock.after(FIRST_LINE_MS, () => channel.end()) : undefined;
  const { seq, ...first } = readFirstLine(await reader.first().finally(() => timer?.cancel()));
  const receivedMs = clock.monotonic();
  const jobs = await ServedJobs.of(backend, first);
  const id = context.makeRequestId();
  // Chunked requests last 20 s each. Behind a load balancer, the lease must not follow them from server to server.
  const opens = (isSocket || isLeader) && !first.isLeaving ? 'here' : 'anywhere';
  const answer = await awaitWork(context, { ...first, id, waitMs: 0, opens }, jobs);
  if (!isSocket) channel.start(headers);
  const { limits, hash = '' } = rights?.token?.value ?? {};
  const session = new StreamSession({
    context,
    channel,
    jobs,
    call: { ...first, place: null, runs: [] },
    scope: limits === undefined ? '' : hash,
    authorization: rights?.hasToken === true && rights.token === undefined ? authorization : undefined,
  });
  const { worker, place, runs } = first;
  const attempts = runs.map(({ execution, end }) => [execution, end === null ? 'running' : 'ended'] as const);
  const ageMs = clock.monotonic() - receivedMs;
  session.open(
    { id, worker, isSocket, seq, ageMs, place, attempts, lease: answer.place, validMs: answer.validMs },
    answer,
  );
  reader.passTo(session);
  return { status: isSocket ? 101 : 200, headers, body: null };
}
