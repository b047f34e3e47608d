/** Connects a worker to a client. Only an HTTP client has streams and heartbeats. */
import type { WrittenWorkerAnswer } from '../../api/workers/definitions.ts';
import { CodedError } from '../../base/errors.ts';
import { type Client, throwIfError } from '../client.ts';
import { ThreadHeartbeat } from './heartbeat-thread.ts';
import { openHttpStream } from './http-stream.ts';
import type { StreamPort, WorkerPort } from './port.ts';

export function workerPort(client: Client, note: (text: string) => void, warn: (text: string) => void): WorkerPort {
  const call: WorkerPort['call'] = async (body, timeoutMs) => {
    const reply = await client.call({ operation: 'work', body: JSON.stringify(body), timeoutMs });
    const { text } = throwIfError(reply, client);
    try {
      return JSON.parse(text) as WrittenWorkerAnswer;
    } catch {
      // Such as a proxy's maintenance page.
      throw new CodedError('outcome-unknown', `the response is not JSON (status ${reply.status})`);
    }
  };
  const { endpoints } = client;
  if (endpoints === undefined) return { call, note, warn };
  const streams: StreamPort = {
    open: (listener) => openHttpStream(endpoints, listener),
    soon: (run) => void setImmediate(run),
  };
  return { call, note, warn, streams, heartbeat: new ThreadHeartbeat(endpoints, warn) };
}
