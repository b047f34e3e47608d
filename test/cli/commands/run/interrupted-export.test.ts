/** An export whose second page never arrives, or cannot be read. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text as readAll } from 'node:stream/consumers';
import { after } from 'node:test';
import { MAIN_COMMAND } from '../../../helpers/dev-node.ts';
import { test } from '../../../helpers/slow.ts';

/** `second` is the text of the second page, or the signal to send in its place. */
async function exportWith(second: { readonly page: string } | { readonly signal: NodeJS.Signals }) {
  const server = createServer((request, response) => {
    response.setHeader('content-type', 'application/json');
    if (!request.url?.includes('cursor=more')) response.end('{"items":[{"id":"a"}],"next":"more"}');
    else if ('page' in second) response.end(second.page);
    else child.kill(second.signal);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  after(() => server.close().closeAllConnections());
  const [program, ...args] = MAIN_COMMAND;
  const env = { CARILLON_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
  const child = spawn(program, [...args, 'run', 'list', '--format', 'csv'], { env });
  const [out, error, [code]] = await Promise.all([readAll(child.stdout), readAll(child.stderr), once(child, 'close')]);
  return { code, error, rows: out.split('\r\n').slice(1, -1) };
}

for (const [signal, exitCode] of [
  ['SIGINT', 130],
  ['SIGTERM', 143],
] as const)
  test(`an export that gets ${signal} says so in its last line`, { slow: true }, async () => {
    const { code, error, rows } = await exportWith({ signal });

    const message = `the export is incomplete: it failed after 1 run: interrupted by ${signal}`;
    assert.deepEqual([code, rows.length], [exitCode, 2]);
    assert.ok(rows[1]?.includes(message) && error.includes(message), `${rows[1]}\n${error}`);
  });

test('an export that meets an unexpected error says so in its last line', { slow: true }, async () => {
  const { code, rows } = await exportWith({ page: '{"items":[null],"next":null}' });

  assert.match(rows.at(-1) ?? '', /the export is incomplete: it failed after 1 run: /);
  assert.equal(code, 125);
});
