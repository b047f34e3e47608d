/** HTTP jobs work with the same servers as curl and Go. Each response below was tried with both. */
import assert from 'node:assert/strict';
import dns from 'node:dns';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer as createTlsServer } from 'node:https';
import { type AddressInfo, connect, createServer, type Server, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { after, before, mock } from 'node:test';
import { Worker } from 'node:worker_threads';
import { brotliCompressSync, gzipSync } from 'node:zlib';
import type { Ending } from '../../../src/executors/executor.ts';
import { HttpExecutor } from '../../../src/executors/http/http-executor.ts';
import type { Json } from '../../../src/jobs/job.ts';
import { makeCertificates } from '../../helpers/certificates.ts';
import { run, taskOf, textOf } from '../running.ts';

const http = new HttpExecutor({ userAgent: 'carillon/1.2.3' });
const requests: string[] = [];
let rawResponse: string | Buffer = '';
let server: Server;
let base = '';

before(async () => {
  server = createServer((socket) => {
    let request = '';
    socket.on('error', () => {});
    socket.on('data', (bytes) => {
      request += bytes.toString();
      if (!request.includes('\r\n\r\n')) return;
      requests.push(request);
      socket.end(rawResponse);
    });
  });
  base = `http://127.0.0.1:${await portOf(server)}`;
});
after(async () => {
  await http.close();
  server.close();
});

async function portOf(listener: Server): Promise<number> {
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  return (listener.address() as AddressInfo).port;
}

function call(config: Readonly<Record<string, Json>> = {}): Promise<Ending> {
  return run(http, taskOf({ method: 'GET', url: base, ...config }, { executor: 'http' }));
}

const OK = 'HTTP/1.1 200 OK\r\n';
const compressed = (encoding: string, body: Buffer): Buffer =>
  Buffer.concat([Buffer.from(`${OK}Content-Encoding: ${encoding}\r\nContent-Length: ${body.length}\r\n\r\n`), body]);

const responses: readonly (readonly [what: string, rawResponse: string | Buffer, output: string])[] = [
  ['lines that end with a bare line feed', 'HTTP/1.0 200 OK\n\nhello', 'hello'],
  [
    'both Content-Length and chunked encoding',
    `${OK}Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n`,
    'hello',
  ],
  ['trailing bytes', `${OK}Content-Length: 5\r\n\r\nhello and more`, 'hello'],
  [
    'trailing bytes after Connection: close',
    `${OK}Connection: close\r\nContent-Length: 5\r\n\r\nhello and more`,
    'hello',
  ],
  ['early hints', `HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n${OK}Content-Length: 5\r\n\r\nhello`, 'hello'],
  ['a folded header', `${OK}X-A: b\r\n c\r\nContent-Length: 5\r\n\r\nhello`, 'hello'],
  [
    'a megabyte of headers',
    `${OK}${`X-A: ${'a'.repeat(1_000)}\r\n`.repeat(1_000)}Content-Length: 5\r\n\r\nhello`,
    'hello',
  ],
  ['no body', 'HTTP/1.1 204 No Content\r\n\r\n', ''],
  ['a gzip body', compressed('gzip', gzipSync('hello')), 'hello'],
  ['a Brotli body', compressed('br', brotliCompressSync('hello')), 'hello'],
  ['an empty gzip body', compressed('gzip', Buffer.alloc(0)), ''],
];
for (const [description, text, output] of responses) {
  test(`a response with ${description} is accepted`, async () => {
    rawResponse = text;

    const result = await call({ expectBody: `^${output}$` });

    assert.deepEqual([result.outcome, result.reason, textOf(result)], ['succeeded', '', output]);
  });
}

test('a truncated response fails the attempt', async () => {
  rawResponse = `${OK}Content-Length: 50\r\n\r\nhello`;

  assert.match((await call()).reason, /^request failed: (the connection was closed|aborted)$/);
});

for (const [description, text] of [
  ['is truncated gzip', compressed('gzip', gzipSync('hello').subarray(0, -6))],
  ['wrongly claims to be gzip', compressed('gzip', Buffer.from('hello'))],
] as const) {
  test(`the status decides the outcome if the response ${description}`, async () => {
    rawResponse = text;

    const result = await call();
    const statusMismatch = await call({ expectCode: '201' });
    const bodyMismatch = await call({ expectBody: 'bye' });

    assert.equal(result.outcome, 'succeeded');
    assert.match(textOf(result), /^http: the rest of the response is omitted because it cannot be decompressed: /m);
    assert.deepEqual(
      [statusMismatch.reason, bodyMismatch.reason],
      ['status 200, expected 201', 'body does not match expectBody'],
    );
  });
}

test('a request has User-Agent, Host and Content-Length headers, and accepts gzip', async () => {
  rawResponse = `${OK}\r\n`;

  await call({ method: 'POST', body: 'hello' });

  const lines = requests.at(-1)?.split('\r\n') ?? [];
  for (const line of [
    `Host: ${new URL(base).host}`,
    'User-Agent: carillon/1.2.3',
    'Accept-Encoding: gzip',
    'Content-Length: 5',
  ]) {
    assert.ok(lines.includes(line), line);
  }
});

test("a job's headers are sent as written, except for Content-Length and Transfer-Encoding", async () => {
  rawResponse = `${OK}\r\n`;
  const customHeaders = ['Host: virtual.example', 'User-Agent: mine', 'SOAPAction: x', 'Accept-Encoding: br'];
  const headers = JSON.stringify([...customHeaders, 'Content-Length: 77', 'Transfer-Encoding: chunked']);

  await call({ method: 'POST', body: 'hello', headers });

  const lines = requests.at(-1)?.split('\r\n') ?? [];
  const expected = [...customHeaders, 'Content-Length: 5', 'Connection: close', '', 'hello'];
  assert.deepEqual(lines.slice(1).sort(), expected.sort());
});

test('credentials in the URL are sent as basic authentication, and hidden in the output', async () => {
  rawResponse = `${OK}\r\n`;

  const result = await call({ url: base.replace('//', '//me:se%3Acret@'), debug: 'yes' });

  assert.match(requests.at(-1) ?? '', new RegExp(`Authorization: Basic ${btoa('me:se:cret')}\r\n`));
  assert.doesNotMatch(textOf(result), /cret/);
});

test('TCP keep-alive is enabled, so that a long silent request is not dropped', async (context) => {
  rawResponse = `${OK}\r\n`;
  const probes = context.mock.method(Socket.prototype, 'setKeepAlive');

  await call({ method: 'POST' });

  assert.ok(probes.mock.calls.some(({ arguments: [isOn, delayMs = 0] }) => isOn === true && delayMs <= 60_000));
});

test("a host with several addresses is reached even if connecting exceeds Node's per-address timeout", async (context) => {
  const gate = new Int32Array(new SharedArrayBuffer(4));
  const worker = new Worker(new URL('./slow-address.worker.js', import.meta.url), { workerData: gate });
  const [port] = (await once(worker, 'message')) as [number];
  // Fill the server's listen backlog, so that the next connection has to retry after a second.
  const queue = [connect(port, '127.0.0.1'), connect(port, '127.0.0.1')];
  await Promise.all(queue.map((socket) => once(socket, 'connect')));
  const lookup = mock.method(dns, 'lookup', (...args: readonly unknown[]) => {
    const callback = args.at(-1) as (error: null, addresses: readonly object[]) => void;
    process.nextTick(() => {
      callback(
        null,
        ['127.0.0.1', '127.0.0.2'].map((address) => ({ address, family: 4 })),
      );
      Atomics.store(gate, 0, 1);
      Atomics.notify(gate, 0);
    });
  });
  context.after(async () => {
    lookup.mock.restore();
    for (const socket of queue) socket.destroy();
    await worker.terminate();
  });

  const result = await call({ url: `http://far.example:${port}/` });

  assert.equal(textOf(result), 'slow');
});

test("TLS verifies the URL's host name against the system's CAs, and picks up an updated CA file", async (context) => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-http-'));
  const environment = { ...process.env };
  await makeCertificates(directory, 'DNS:localhost');
  const [key, cert, roots] = await Promise.all(
    ['server.key', 'server.crt', 'ca.crt'].map((name) => readFile(join(directory, name))),
  );
  const tlsServer = createTlsServer({ key, cert }, (_request, response) => response.end('hello'));
  context.after(async () => {
    // Assigning a copy to `process.env` would detach it from the real environment for all later tests.
    for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
    Object.assign(process.env, environment);
    tlsServer.close();
    await rm(directory, { recursive: true });
  });
  const url = `https://localhost:${await portOf(tlsServer)}/`;
  const caFile = join(directory, 'list.pem');
  process.env['SSL_CERT_FILE'] = caFile;
  await writeFile(caFile, '');

  const before = await call({ url });
  await writeFile(caFile, roots ?? '');
  const after = await call({ url, headers: '["Host: virtual.example"]' });
  const withPinnedCertificate = await call({ url, tlsRootCAsFile: join(directory, 'server.crt') });

  assert.match(textOf(before), /certificate/);
  assert.deepEqual([textOf(after), textOf(withPinnedCertificate)], ['hello', 'hello']);
});

test("an unescaped % in the URL's password is sent as written", async () => {
  rawResponse = 'HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n';

  const ending = await call({ url: base.replace('//', '//ann%40home:100%sure@') });

  assert.equal(ending.outcome, 'succeeded');
  assert.ok(requests.at(-1)?.includes(`Authorization: Basic ${btoa('ann@home:100%sure')}\r\n`));
});
