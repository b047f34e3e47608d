/** `nextHop` decides what follows a response: another request (`ask`), nothing (`answer`) or a failure. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HOPS_MAX, type Hop, nextHop } from '../../../src/executors/http/http-redirect.ts';

const ORIGINAL_URL = 'http://one.test/a/b?c=d';
const RULES = { codesExpected: ['2xx'], followsAllRedirects: true, bodyPattern: null, secrets: [] };

function requestOf(overrides: Partial<Hop> = {}): Hop {
  const headers = [
    ['X-Mine', '1'],
    ['Content-Type', 'text/plain'],
    ['Authorization', 'Bearer secret'],
    ['cookie', 'a=b'],
  ] as const;
  return { method: 'POST', url: new URL(ORIGINAL_URL), headers, body: 'hello', ...overrides };
}

function next(request: Hop, status: number, location?: string, requestCount = 1) {
  return nextHop(request, { ...RULES, url: new URL(ORIGINAL_URL) }, requestCount, status, location);
}

function followRedirect(request: Hop, status: number, location: string): Hop {
  const decision = next(request, status, location);
  assert(decision.type === 'ask', JSON.stringify(decision));
  return decision.ask;
}

test('301, 302 and 303 redirect with GET and no body; 307 and 308 keep the method and body', () => {
  const table: readonly (readonly [number, string, string])[] = [
    [301, 'GET', ''],
    [302, 'GET', ''],
    [303, 'GET', ''],
    [307, 'POST', 'hello'],
    [308, 'POST', 'hello'],
  ];
  for (const [status, method, body] of table) {
    const request = followRedirect(requestOf(), status, '/else');

    assert.deepEqual([request.method, request.body, request.url.href], [method, body, 'http://one.test/else']);
    assert.equal(
      request.headers.some(([name]) => name === 'Content-Type'),
      body !== '',
    );
  }
  assert.equal(followRedirect(requestOf({ method: 'HEAD' }), 302, '/else').method, 'HEAD');
});

test('other statuses, and redirects without a Location, are final responses', () => {
  for (const status of [200, 204, 300, 304, 305, 306, 400, 500])
    assert.equal(next(requestOf(), status, '/x').type, 'answer');
  for (const location of [undefined, '']) assert.equal(next(requestOf(), 302, location).type, 'answer');
});

test('a Location may be relative or on another host, but must be HTTP or HTTPS', () => {
  assert.equal(followRedirect(requestOf(), 302, 'c').url.href, 'http://one.test/a/c');
  assert.equal(followRedirect(requestOf(), 302, '//two.test/c').url.href, 'http://two.test/c');
  assert.equal(followRedirect(requestOf(), 302, 'https://two.test').url.href, 'https://two.test/');
  for (const location of ['ftp://one.test/', 'http://', 'file:///etc/passwd']) {
    const decision = next(requestOf(), 302, location);

    assert(decision.type === 'fault');
    assert.ok(decision.text.includes(location));
  }
});

test('credential headers follow a redirect only within the origin, or to its HTTPS port', () => {
  const table: readonly (readonly [location: string, isKept: boolean])[] = [
    ['/else', true],
    ['https://one.test/', true],
    ['http://one.test:8080/', false],
    ['https://one.test:8443/', false],
    ['http://below.one.test/', false],
    ['http://two.test/', false],
    ['http://one.test.evil/', false],
    ['http://evilone.test/', false],
  ];
  for (const [location, isKept] of table) {
    const names = followRedirect(requestOf(), 307, location).headers.map(([name]) => name.toLowerCase());

    assert.deepEqual([names.includes('authorization'), names.includes('cookie')], [isKept, isKept], location);
    assert.ok(names.includes('x-mine'));
  }
});

test('credential headers do not follow a redirect from HTTPS to HTTP', () => {
  const request = requestOf({ url: new URL('https://one.test/') });

  const decision = nextHop(request, { ...RULES, url: request.url }, 1, 307, 'http://one.test/');

  assert.deepEqual(decision.type === 'ask' && decision.ask.headers.map(([name]) => name), ['X-Mine', 'Content-Type']);
});

test('by default, a redirect may only add or remove a trailing slash, or upgrade to HTTPS', () => {
  const table: readonly (readonly [from: string, location: string, hasCredentials: boolean, isFollowed: boolean])[] = [
    ['http://one.test/a/', '/a', true, true],
    ['http://one.test/a?b=c+d', 'https://one.test/a/?b=c%20d', true, true],
    ['http://ann:pw@one.test/a', 'https://one.test/a', true, true],
    ['http://one.test:8080/a', 'https://one.test:8443/a', false, true],
    ['http://one.test:8080/a', 'https://one.test:8443/a', true, false],
    ['http://ann:pw@one.test:8080/a', 'https://one.test:8443/a', false, false],
    ['http://one.test/a?b=c', '/a/', false, false],
    ['http://one.test/a', 'http://one.test:8080/a', false, false],
    ['http://one.test/a', 'https://www.one.test/a', false, false],
    ['https://one.test/a', 'http://one.test/a', false, false],
  ];
  for (const [from, location, hasCredentials, isFollowed] of table) {
    const request = requestOf({ url: new URL(from), ...(!hasCredentials && { headers: [] }) });

    const decision = nextHop(request, { ...RULES, url: request.url, followsAllRedirects: false }, 1, 308, location);

    assert.equal(decision.type, isFollowed ? 'ask' : 'refusal', `${from} to ${location}`);
  }
});

test('dropped credential headers are not restored by a redirect back to the original host', () => {
  const toOtherHost = followRedirect(requestOf(), 307, 'http://two.test/');

  const backToOrigin = followRedirect(toOtherHost, 307, ORIGINAL_URL);

  assert.deepEqual(
    backToOrigin.headers.map(([name]) => name),
    ['X-Mine', 'Content-Type'],
  );
});

test('a custom Host header is not sent to another host', () => {
  const request = requestOf({ headers: [['Host', 'virtual.test']] });

  assert.deepEqual(followRedirect(request, 302, '/else').headers, request.headers);
  assert.deepEqual(followRedirect(request, 302, 'http://two.test/').headers, []);
});

test('redirects stop at the hop limit', () => {
  assert.equal(next(requestOf(), 302, '/x', HOPS_MAX - 1).type, 'ask');
  assert.equal(next(requestOf(), 302, '/x', HOPS_MAX).type, 'fault');
  assert.equal(next(requestOf(), 200, undefined, HOPS_MAX).type, 'answer');
});

test('a Location with unescaped UTF-8 is encoded once', () => {
  const received = Buffer.from('/größe/東京?q=à%20b').toString('latin1');

  const { url } = followRedirect(requestOf(), 307, received);

  assert.equal(url.href, 'http://one.test/gr%C3%B6%C3%9Fe/%E6%9D%B1%E4%BA%AC?q=%C3%A0%20b');
});

test('credentials in the URL follow a redirect only within the origin', () => {
  const request = requestOf({ url: new URL('https://ann:p%40ss@one.test/a') });
  const target = (location: string): string => followRedirect(request, 307, location).url.href;

  for (const same of ['/b', '//one.test/b', 'https://ONE.test:443/b'])
    assert.equal(target(same), 'https://ann:p%40ss@one.test/b');
  for (const other of ['http://one.test/', 'https://one.test:8443/', 'https://a.one.test/', 'https://bob@one.test/'])
    assert.equal(target(other), other);
});
