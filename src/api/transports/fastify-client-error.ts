import type { Socket } from 'node:net';
import { http } from '../../base/net/system-http.ts';
import { writeJson } from '../json.ts';
import { PROBLEM_TYPE, problem } from '../problem.ts';

/** Handles errors that occur before a request is parsed: writes a raw response and closes the connection. */
export function handleClientError(error: Error & { code?: string }, socket: Socket): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy();
    return;
  }
  const [status, detail] = BROKEN.get(error.code ?? '') ?? [400, 'the request is not HTTP/1.1'];
  const text = writeJson(problem('invalid', detail, { status }).body);
  const head = `HTTP/1.1 ${status} ${status === 408 ? 'Request Timeout' : 'Bad Request'}`;
  const lines = [
    head,
    'Connection: close',
    `Content-Type: ${PROBLEM_TYPE}`,
    `Content-Length: ${Buffer.byteLength(text)}`,
  ];
  socket.end(`${lines.join('\r\n')}\r\n\r\n${text}`);
  // Otherwise a client that never closes its end would hold the connection forever.
  socket.setTimeout(LINGER_MS, () => socket.destroy());
}

const LINGER_MS = 2_000;

const BROKEN: ReadonlyMap<string, readonly [number, string]> = new Map([
  ['HPE_HEADER_OVERFLOW', [431, `the request headers exceed ${http.maxHeaderSize} bytes`]],
  ['ERR_HTTP_REQUEST_TIMEOUT', [408, 'the request took too long to arrive']],
]);
