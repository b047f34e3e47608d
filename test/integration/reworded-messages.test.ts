/** The CLI and the TypeScript library, behind a proxy that replaces the server's errors, warnings and reasons. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { connect } from '../../src/client/connect.ts';
import { carillon } from '../cli/cli.ts';
import { startDevNode, until } from '../helpers/dev-node.ts';

const REWORDED = 'anders gesagt';
/** A `reason` without a space is a code. */
const TEXTS = /"(detail|message|why|reason)":"(?:[^"\\ ]|\\.)* (?:[^"\\]|\\.)*"/g;

async function start(t: TestContext) {
  const node = await startDevNode();
  const proxy = createServer((incoming, outgoing) => {
    const { method, headers, url } = incoming;
    const forwarded = request(`${node.url}${url}`, { method, headers }, async (response) => {
      const body = await text(response).catch(() => '');
      const { 'content-length': _length, 'carillon-warning': warning, ...others } = response.headers;
      const warnings = warning && { 'carillon-warning': String(warning).replace(/[^; ][^;]*/g, REWORDED) };
      outgoing.writeHead(response.statusCode ?? 502, { ...others, ...warnings });
      outgoing.end(body.replace(TEXTS, `"$1":"${REWORDED}"`));
    });
    incoming.pipe(forwarded.on('error', () => outgoing.destroy()));
  });
  // Without WebSockets, the library sends plain requests.
  proxy.on('upgrade', (_request, socket) => socket.end('HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n'));
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const notes: string[] = [];
  const [client, direct] = [await connect(url, { note: (note) => notes.push(note) }), await connect(node.url)];
  t.after(async () => {
    await Promise.all([client.close(), direct.close()]);
    proxy.close().closeAllConnections();
    await node.stop();
  });
  const cli = (line: string) => carillon(line.split(' '), { env: { CARILLON_URL: url } });
  return { node, client, direct, notes, cli };
}

test('the CLI and the library behave the same when every message is reworded', async (t) => {
  const { node, client, direct, notes, cli } = await start(t);
  await node.call('PUT', '/v1/queues/mail', { body: { retries: 0 } });
  await node.call('POST', '/v1/jobs', {
    body: { name: 'brief', schedule: '@manually', command: 'true', keep_runs: 1, keep_results_for: '0s' },
  });
  direct.getQueue('mail').work(() => new Set());
  const mail = client.getQueue('mail');

  await t.test('an unknown name gets a suggestion', async () => {
    assert.match((await cli('job show mial')).error, /anders gesagt; did you mean 'mail'\?/);
    const subject = { kind: 'job', name: 'mial' };
    await assert.rejects(client.getQueue('mial').enqueue(1), { message: REWORDED, reason: 'unknown-name', subject });
  });

  await t.test('an omitted result is an error', async () => {
    await assert.rejects(mail.run(1), { code: 'result-omitted', reason: REWORDED });
  });

  await t.test('the warning about an unused retry is passed on once', async () => {
    for (const payload of [1, 2]) await mail.enqueue(payload, { retry: { delay: '1s' } });

    assert.deepEqual(
      notes.filter((note) => note.includes(REWORDED)),
      [`enqueue: ${REWORDED}`],
    );
  });

  await t.test('a repeated request returns a run that retention has removed', async () => {
    const brief = client.getQueue('brief');
    const first = await brief.enqueue(undefined, { requestId: 'library' });
    const { out: second } = await cli('job run brief --no-wait --request-id cli');
    await until('retention to remove the runs', async () => {
      await cli('job run brief');
      const replies = await Promise.all([first, second.trim()].map((id) => node.call('GET', `/v1/runs/${id}`)));
      return replies.every(({ status }) => status === 404) || undefined;
    });

    assert.equal(await brief.enqueue(undefined, { requestId: 'library' }), first);
    const { code, out } = await cli('job run brief --no-wait --request-id cli');
    assert.deepEqual([code, out], [0, second]);
  });
});
