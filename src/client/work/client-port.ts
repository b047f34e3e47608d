/** Connects a worker to a client. Only an HTTP client has streams and heartbeats. */
import type { WrittenWorkerAnswer } from '../../api/workers/definitions.ts';
import { CodedError } from '../../base/errors.ts';
import { type Client, throwIfError } from '../client.ts';
import { ThreadHeartbeat } from './heartbeat-thread.ts';
import type { SendCheckpoint, WorkerPort } from './port.ts';
import { SocketStreams } from './socket-streams.ts';

const streamsOf = new WeakMap<Client, SocketStreams>();
/** About ten seconds of retries. A few expired requests are normal after a reconnection. */
const EXPIRED_REQUESTS_MAX = 20;

export function workerPort(client: Client, note: (text: string) => void, warn: (text: string) => void): WorkerPort {
  let expiredInRow = 0;
  const call: WorkerPort['call'] = async (body, timeoutMs) => {
    const reply = await client.call({ operation: 'work', body: JSON.stringify(body), timeoutMs });
    expiredInRow = reply.status === 408 ? expiredInRow + 1 : 0;
    if (expiredInRow === EXPIRED_REQUESTS_MAX)
      warn(
        "the worker gets no work, because its requests keep expiring (status 408): compare its clock with the servers'",
      );
    if (reply.status === 408) throw new CodedError('deadline', 'the request arrived too late (status 408)');
    const { text } = throwIfError(reply, client);
    try {
      const answer = JSON.parse(text) as WrittenWorkerAnswer;
      if ([answer.start, answer.stop, answer.done].every(Array.isArray)) return answer;
    } catch {
      // Reported below.
    }
    throw foreignResponse(reply.status);
  };
  const sendCheckpoint: SendCheckpoint = async (body, timeoutMs) => {
    const reply = await client.call({ operation: 'work-checkpoint', body, timeoutMs });
    if (reply.status === 408) throw new CodedError('deadline', 'the request arrived too late (status 408)');
    if (throwIfError(reply, client).text.trim() !== '{}') throw foreignResponse(reply.status);
  };
  const port = { call, sendCheckpoint, note, warn, logError };
  const { endpoints } = client;
  if (endpoints === undefined) return port;
  const streams = streamsOf.get(client) ?? new SocketStreams(endpoints, warn);
  streamsOf.set(client, streams);
  return { ...port, streams, heartbeat: new ThreadHeartbeat(endpoints, warn) };
}

/** Such as a proxy's maintenance page. */
function foreignResponse(status: number): CodedError {
  return new CodedError('outcome-unknown', `the response is not from a Carillon server (status ${status})`);
}

function logError(text: string): void {
  console.error(`carillon: ${text}`);
}
