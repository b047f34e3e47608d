import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { get as httpGet } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { gunzipSync, gzipSync } from 'node:zlib';
import { createHttpTransport } from '../../../src/api/transports/fastify-http.ts';
import { FakeBackend, fakeContext } from '../fake-backend.ts';

const FOLDER = mkdtempSync(join(tmpdir(), 'carillon-page-'));
after(() => rmSync(FOLDER, { recursive: true }));
mkdirSync(join(FOLDER, 'assets'));
writeFileSync(join(FOLDER, 'index.html'), '<base href="./"><p>the page');
writeFileSync(join(FOLDER, 'assets/page-1.js'), 'run()');
writeFileSync(join(FOLDER, 'built'), 'not for others');
mkdirSync(join(FOLDER, 'manual/assets'), { recursive: true });
writeFileSync(join(FOLDER, 'manual/index.html'), 'contents');
writeFileSync(join(FOLDER, 'manual/built'), 'not for others');
writeFileSync(join(FOLDER, 'manual/assets/search.json'), '{}');
writeFileSync(join(FOLDER, 'manual/assets/search.json.gz'), gzipSync('{}'));

function setupUi(pageFolder = FOLDER) {
  const context = fakeContext(new FakeBackend());
  const { instance } = createHttpTransport({
    context,
    nodeName: 'alpha',
    version: '0.1.0',
    pageFolder,
    apiToken: 'secret',
  });
  return (url: string, headers = {}) => instance.inject({ url, headers });
}

test('the web UI and its assets need no token, but the API does', async () => {
  const get = setupUi();

  const [page, file, api] = await Promise.all([get('/ui/'), get('/ui/assets/page-1.js'), get('/v1/jobs')]);

  assert.deepEqual([page.statusCode, file.statusCode, api.statusCode], [200, 200, 401]);
  assert.match(
    String(page.headers['content-security-policy']),
    /default-src 'none'; script-src 'self'; .*frame-ancestors 'none'/,
  );
  assert.equal(page.headers['cache-control'], 'no-cache');
  assert.match(String(file.headers['cache-control']), /immutable/);
});

test("every UI route serves the page with a base href to the UI's root", async () => {
  const get = setupUi();

  for (const [url, base] of [
    ['/ui', 'ui/'],
    ['/ui/', './'],
    ['/ui/jobs', './'],
    ['/ui/jobs/a', './../'],
    ['/ui/jobs/a/runs/r?x=/y/z', './../../../'],
  ]) {
    assert.equal((await get(url ?? '')).body, `<base href="${base}"><p>the page`, url);
  }
});

test('no file outside the web UI is served', async () => {
  const get = setupUi();

  for (const url of ['/ui/assets/none.js', '/ui/assets/%2e%2e/built', '/ui/assets/..%2f..%2fpackage.json']) {
    const { statusCode, body } = await get(url);
    assert.ok(statusCode === 404 || body.endsWith('the page'), `${url}: ${statusCode} ${body}`);
  }
  assert.ok(!(await get('/ui/built')).body.includes('not for others'));
});

test('/ redirects to the web UI, regardless of token and Accept header', async () => {
  const get = setupUi();

  for (const headers of [
    { accept: 'text/html,application/xhtml+xml' },
    {},
    { accept: '*/*', authorization: 'Bearer secret' },
  ]) {
    const { statusCode, headers: responseHeaders } = await get('/', headers);
    assert.deepEqual([statusCode, responseHeaders.location], [302, 'ui/']);
  }
});

test('a build without the web UI responds to UI requests with a message that the UI is missing', async () => {
  const get = setupUi(join(FOLDER, 'none'));

  const { statusCode, body } = await get('/ui/');

  assert.equal(statusCode, 404);
  assert.match(body, /the web page is not part of this build/);
});

test("the manual needs no token, has the UI's policy, and is compressed on request", async () => {
  const get = setupUi();

  const [ui, bare, index] = await Promise.all([get('/ui/'), get('/ui/manual'), get('/ui/manual/?from=help')]);
  const plain = await get('/ui/manual/assets/search.json');
  const zipped = await get('/ui/manual/assets/search.json', { 'accept-encoding': 'gzip' });

  assert.equal(bare.headers.location, 'manual/');
  assert.deepEqual([index.body, index.headers['cache-control']], ['contents', 'no-cache']);
  assert.equal(index.headers['content-security-policy'], ui.headers['content-security-policy']);
  assert.deepEqual([plain.body, plain.headers['content-encoding']], ['{}', undefined]);
  assert.deepEqual([String(gunzipSync(zipped.rawPayload)), zipped.headers['content-encoding']], ['{}', 'gzip']);
});

test('the manual is read from disk for each request', async () => {
  const get = setupUi();

  for (const text of ['first', 'second']) {
    writeFileSync(join(FOLDER, 'manual/page.html'), text);
    assert.equal((await get('/ui/manual/page.html')).body, text);
  }
});

test('any other path below the manual is not found', async (t) => {
  const context = fakeContext(new FakeBackend());
  const { instance } = createHttpTransport({ context, nodeName: 'alpha', version: '0.1.0', pageFolder: FOLDER });
  // `inject` would resolve the dots before the server sees them.
  const url = await instance.listen({ host: '127.0.0.1', port: 0 });
  t.after(() => instance.close());
  const paths = ['none.html', 'built', 'assets/', 'index.html/', '../index.html', '%2e%2e/index.html', 'a'.repeat(300)];

  for (const path of paths) {
    const status = await new Promise((resolve) =>
      httpGet(url, { path: `/ui/manual/${path}`, agent: false }, (response) => resolve(response.resume().statusCode)),
    );
    assert.equal(status, 404, path);
  }
});
