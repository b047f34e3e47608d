/** HTTP jobs and downloads through Tinyproxy, in this process. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { after, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { outboundFetch } from '../../src/base/net/system-outbound-fetch.ts';
import { readProxyConfig, setProxy } from '../../src/base/net/system-proxy-settings.ts';
import { HttpExecutor } from '../../src/executors/http/http-executor.ts';
import { askPost } from '../../src/messages/system-webhook.ts';
import { run, taskOf, textOf } from '../executors/running.ts';
import { makeCertificates } from '../helpers/certificates.ts';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { freePort } from '../helpers/free-port.ts';
import { startTinyproxy } from '../helpers/tinyproxy.ts';
import { startTlsFront } from '../helpers/tls-terminator.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';

const [trusted, untrusted] = [await temporaryDirectory(), await temporaryDirectory()];
await makeCertificates(trusted, 'IP:127.0.0.1');
await makeCertificates(untrusted, 'DNS:localhost');
process.env['SSL_CERT_FILE'] = `${trusted}/ca.crt`;
const web = await startWebReceiver(({ path }) => {
  if (path === '/silent') return null;
  if (path === '/loop') return [302, '', { Location: path }];
  return path.startsWith('/to?') ? [302, '', { Location: path.slice('/to?'.length) }] : [200, 'hello'];
});
const webPort = Number(new URL(web.url).port);
const tlsPort = await startTlsFront(trusted, webPort);
const secureUrl = `https://127.0.0.1:${tlsPort}`;
const mutualPort = await startTlsFront(untrusted, webPort, true);
const tinyproxy = await startTinyproxy('BasicAuth ann hunter2', `ConnectPort ${tlsPort}`, `ConnectPort ${mutualPort}`);
const address = `127.0.0.1:${tinyproxy.port}`;
after(() => Promise.all([web.close(), tinyproxy.close()]));

/** Returns a function that runs a job and returns its outcome and output. */
function jobsThrough(proxy = `ann:hunter2@${address}`, proxyBypass = '<-loopback>') {
  setProxy(readProxyConfig({ proxy, proxyBypass }, {}));
  const executor = new HttpExecutor();
  after(() => executor.close());
  return async (url: string, config: Readonly<Record<string, string>> = {}): Promise<string> => {
    const result = await run(executor, taskOf({ method: 'GET', url, ...config }));
    assert.doesNotMatch(textOf(result), /hunter2|wrong-password|YW5uO/);
    return `${result.outcome}: ${textOf(result).trim()}`;
  };
}

async function proxiedDuring(work: () => Promise<unknown>): Promise<readonly string[]> {
  const before = tinyproxy.requests().length;
  await work();
  return tinyproxy.requests().slice(before);
}

test('HTTP is forwarded and HTTPS is tunnelled, and the destination gets only its own credentials', async () => {
  const job = jobsThrough();

  const proxied = await proxiedDuring(async () => {
    for (const url of [web.url, secureUrl]) {
      const config = { method: 'POST', body: 'data', debug: 'true', headers: 'Expect: 100-continue' };
      assert.match(await job(`${url.replace('//', '//bob:own@')}/a?b#c`, config), /^succeeded: .*hello$/s);
      const { path, body, headers } = web.requests.at(-1) ?? assert.fail();
      assert.deepEqual(
        [path, body, headers.host, headers.authorization, headers['proxy-authorization']],
        ['/a?b', 'data', new URL(url).host, `Basic ${btoa('bob:own')}`, undefined],
      );
    }
  });

  assert.deepEqual(proxied, [`POST ${web.url}/a?b`, `CONNECT 127.0.0.1:${tlsPort}`]);
});

test('GET requests share a tunnel, and a POST gets a separate tunnel', async () => {
  const job = jobsThrough();

  const proxied = await proxiedDuring(async () => {
    for (const method of ['GET', 'GET', 'GET', 'POST'])
      assert.equal(await job(secureUrl, { method }), 'succeeded: hello');
  });

  assert.equal(proxied.length, 2);
});

test('the Host header of a job does not change where the proxy connects', async () => {
  const job = jobsThrough();

  for (const url of [web.url, secureUrl])
    assert.equal(await job(url, { headers: `Host: 127.0.0.1:${await freePort()}` }), 'succeeded: hello');
});

test('the TLS options of a job apply inside the tunnel', async () => {
  const job = jobsThrough();
  const [byName, byAddress] = [`https://localhost:${mutualPort}`, `https://127.0.0.1:${mutualPort}`];
  const roots = { tlsRootCAsFile: `${untrusted}/ca.crt` };
  const clientCertificate = {
    tlsCertificateFile: `${untrusted}/node.crt`,
    tlsCertificateKeyFile: `${untrusted}/node.key`,
  };

  for (const method of ['GET', 'POST']) {
    assert.equal(await job(byName, { method, ...roots, ...clientCertificate }), 'succeeded: hello');
    assert.equal(await job(byAddress, { method, tlsNoVerifyPeer: 'true', ...clientCertificate }), 'succeeded: hello');
    assert.match(
      await job(byName, { method, ...clientCertificate }),
      /^failed: .*self-signed certificate.*through the proxy/,
    );
    assert.match(
      await job(byAddress, { method, ...roots, ...clientCertificate }),
      /^failed: .*does not match certificate/,
    );
    assert.match(await job(byName, { method, ...roots }), /^failed: /);
  }
});

test('an HTTPS proxy is verified, whatever the TLS options of the job', async () => {
  const [trustedPort, untrustedPort] = [
    await startTlsFront(trusted, tinyproxy.port),
    await startTlsFront(untrusted, tinyproxy.port),
  ];

  for (const url of [web.url, secureUrl]) {
    assert.equal(await jobsThrough(`https://ann:hunter2@127.0.0.1:${trustedPort}`)(url), 'succeeded: hello');
    assert.match(
      await jobsThrough(`https://ann:hunter2@localhost:${untrustedPort}`)(url, { tlsNoVerifyPeer: 'true' }),
      /^failed: .*the proxy https:\/\/localhost:\d+ is unreachable: self-signed/,
    );
  }
});

test('each redirect is checked against the bypass list, and a direct request carries no proxy credentials', async () => {
  const job = jobsThrough(undefined, `<-loopback>,127.0.0.0/8:${tlsPort}`);

  const proxied = await proxiedDuring(async () =>
    assert.equal(await job(`${web.url}/to?${secureUrl}`, { redirectToGet: 'true' }), 'succeeded: hello'),
  );

  assert.deepEqual(proxied, [`GET ${web.url}/to?${secureUrl}`]);
  assert.equal(web.requests.at(-1)?.headers['proxy-authorization'], undefined);
  assert.match(await job(`${web.url}/loop`), /^failed: .*too many redirects/);
  assert.match(await job(`${web.url}/to?file:///x`), /^failed: .*not an HTTP URL/);
});

test('requests to loopback addresses bypass the proxy by default', async () => {
  const job = jobsThrough(undefined, '');

  assert.deepEqual(await proxiedDuring(async () => assert.equal(await job(web.url), 'succeeded: hello')), []);
});

test('a failure of the proxy fails even a job that accepts its status, and the error names the proxy', async () => {
  const closedAddress = `127.0.0.1:${await freePort()}`;
  const before = web.requests.length;

  for (const [proxy, url, problem] of [
    [address, web.url, /answered the request with status 407 .*: add a user and password/],
    [address, secureUrl, /answered CONNECT 127.0.0.1:\d+ with status 407 .*: add a user and password/],
    [`ann:wrong-password@${address}`, web.url, /status 40[17] .*: check the user and password/],
    [`ann:wrong-password@${address}`, secureUrl, /status 40[17] .*: check the user and password/],
    [`ann:hunter2@${address}`, `https://127.0.0.1:${webPort}`, /answered CONNECT 127.0.0.1:\d+ with status 403/],
    [`ann:hunter2@${address}`, `http://${closedAddress}`, /answered the request with status 50\d/],
    [`ann:hunter2@${closedAddress}`, web.url, /is unreachable: connect ECONNREFUSED/],
    [`ann:hunter2@${closedAddress}`, secureUrl, /is unreachable: connect ECONNREFUSED/],
  ] as const) {
    const text = await jobsThrough(proxy)(url, { expectCode: '4xx,5xx' });
    const post = askPost({ method: 'POST', url: new URL(url), headers: [], body: 'x' }, new AbortController().signal);

    assert.ok(text.startsWith(`failed: http: GET ${url}: the proxy http://${proxy.replace(/.*@/, '')} `), text);
    assert.match(text, problem);
    // Without a status, so that traces are retried instead of dropped.
    await assert.rejects(post, (error: Error) => problem.test(error.message) && !('status' in error));
  }
  assert.equal(web.requests.length, before);
});

test('a timeout applies while waiting for the destination', async () => {
  const job = jobsThrough();

  for (const url of [web.url, secureUrl])
    assert.match(await job(`${url}/silent`, { timeout: '0.2' }), /^timed-out: .*\(through the proxy http:/);
});

test('a timeout or cancellation closes the connection to a proxy that does not answer', {
  timeout: 30_000,
}, async () => {
  const silentProxy = createServer().listen(0, '127.0.0.1').unref();
  await once(silentProxy, 'listening');
  const job = jobsThrough(`127.0.0.1:${(silentProxy.address() as AddressInfo).port}`);
  const executor = new HttpExecutor();
  const task = taskOf({ method: 'GET', url: secureUrl });

  const result = run(executor, task);
  const [socket] = (await once(silentProxy, 'connection')) as [Socket];
  await once(socket, 'data');
  executor.cancel(task.execution);

  await once(socket, 'close');
  assert.equal((await result).outcome, 'cancelled');
  assert.match(await job(secureUrl, { timeout: '0.2' }), /^timed-out: .*\(through the proxy http:/);
  await assert.rejects(outboundFetch(secureUrl, { signal: AbortSignal.abort() }), /the proxy/);
});

test('a download follows redirects, does not send its credentials to other origins, and is decompressed', async () => {
  jobsThrough();
  const gzipServer = createHttpServer(({ headers }, response) => {
    response.writeHead(200, { 'Content-Encoding': 'gzip' }).end(gzipSync(`login: ${headers.authorization}`));
  });
  await once(gzipServer.listen(0, '127.0.0.1').unref(), 'listening');
  const target = `http://127.0.0.1:${(gzipServer.address() as AddressInfo).port}`;
  const headers = { Authorization: 'Basic abc' };

  assert.equal(await (await outboundFetch(target, { headers })).text(), 'login: Basic abc');
  assert.equal(await (await outboundFetch(`${secureUrl}/to?${target}`, { headers })).text(), 'login: undefined');
  await assert.rejects(outboundFetch(`${web.url}/loop`), /more than 20 redirects/);
});
