/** A worker's stream as a chunked, full-duplex HTTP request. */
import type { IncomingMessage } from 'node:http';
import { LEADER_HEADER, LINES_TYPE } from '../../api/http-constants.ts';
import { http } from '../../base/net/system-http.ts';
import type { Client } from '../client.ts';
import type { LineStream, StreamListener } from './port.ts';

export type Endpoints = NonNullable<Client['endpoints']>;

export function openHttpStream(endpoints: Endpoints, listener: StreamListener): LineStream {
  const endpoint = endpoints.current();
  // The agent determines whether TLS is used.
  const request = http.request(`${endpoint.url}/v1/work/stream`, {
    method: 'POST',
    agent: endpoint.agent,
    headers: { ...endpoint.headers, 'Content-Type': LINES_TYPE, Accept: LINES_TYPE },
  });
  request.setNoDelay(true);
  request.on('error', () => listener.onEnd('unavailable'));
  request.on('response', (response) => {
    const { statusCode = 0, headers } = response;
    response.on('error', () => listener.onEnd('unavailable'));
    if (statusCode !== 200) return listener.onEnd(statusCode >= 502 && statusCode <= 504 ? 'unavailable' : 'refused');
    if (headers[LEADER_HEADER.toLowerCase()] === 'false') endpoints.notLeader(endpoint);
    readLines(response, listener);
  });
  return {
    get isOutdated() {
      return endpoints.current().url !== endpoint.url;
    },
    // As bytes, because Node would encode the headers like a first chunk of text, and they are Latin-1.
    write: (line) => void request.write(request.headersSent ? line : Buffer.from(line)),
    end: () => void request.end(),
    destroy: () => void request.destroy(),
    failOver: () => endpoints.failed(endpoint),
  };
}

function readLines(response: IncomingMessage, listener: StreamListener): void {
  let rest = '';
  response.setEncoding('utf8').on('data', (text: string) => {
    let from = 0;
    for (let to = text.indexOf('\n'); to !== -1; to = text.indexOf('\n', from)) {
      const line = rest + text.slice(from, to);
      rest = '';
      from = to + 1;
      if (line !== '') listener.onLine(line);
    }
    rest += text.slice(from);
  });
  response.on('end', () => listener.onEnd('clean'));
}
