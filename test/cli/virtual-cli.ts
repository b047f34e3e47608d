/** The command line against a virtual cluster with the queue `mail`, whose attempts all fail. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text as readAll } from 'node:stream/consumers';
import { after } from 'node:test';
import { setup } from '../api/repairs/failing-queue.ts';
import { carillon } from './cli.ts';

/** `rewrite` changes the URL of each request, for example to shorten pages. */
export async function virtualCli(fields: object = {}, rewrite = (url: string) => url) {
  const queue = await setup(fields);
  const server = createServer(async (request, response) => {
    const body = (await readAll(request)) || undefined;
    const { status, headers, text } = await queue.call(request.method ?? '', rewrite(request.url ?? ''), body);
    for (const name of ['carillon-warning', 'x-total-count'])
      if (headers[name] !== undefined) response.setHeader(name, String(headers[name]));
    response.writeHead(status, { 'content-type': String(headers['content-type']) }).end(text);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  after(() => server.close().closeAllConnections());
  const env = { CARILLON_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
  const cli = (line: string, input = '') => carillon(line.split(' '), { env, input, skipsPauses: true });
  /** Returns the output of a command that must succeed. */
  const ok = async (line: string): Promise<string> => {
    const { code, out, error } = await cli(line);
    assert.equal(code, 0, `${line}: ${error}`);
    return out;
  };
  return { ...queue, env, cli, ok };
}
