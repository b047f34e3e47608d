/** How the caller of a request is identified. `door` is the transport: HTTP or NATS. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readHttpCaller, readNatsCaller } from '../../../src/api/transports/read-caller.ts';
import { formatCaller } from '../../../src/jobs/caller.ts';

const overHttp = (headers: Readonly<Record<string, string>>, address = '10.0.0.7') => readHttpCaller(headers, address);

test('an HTTP caller has an address, and a name if a header gives one', () => {
  const caller = readHttpCaller({ 'carillon-caller': 'ann@laptop' }, '::ffff:10.0.0.7');

  assert.deepEqual(caller, { door: 'http', name: 'ann@laptop', address: '10.0.0.7' });
  assert.deepEqual(overHttp({}), { door: 'http', address: '10.0.0.7' });
  assert.deepEqual(readHttpCaller({}, undefined), { door: 'http' });
});

test("proxy headers supply the client's address and user, and the proxy's address is recorded too", () => {
  const cases = [
    [{ 'x-forwarded-for': 'invented, 203.0.113.9' }, '203.0.113.9 through 10.0.0.7'],
    [{ forwarded: 'for=invented;proto=http, for="[2001:db8::1]:4711"' }, '[2001:db8::1]:4711 through 10.0.0.7'],
    [{ 'x-forwarded-user': 'ann', 'carillon-caller': 'root@web1' }, 'ann (10.0.0.7)'],
    [{ 'remote-user': '', 'carillon-caller': 'root@web1' }, 'root@web1 (10.0.0.7)'],
  ] as const;

  for (const [headers, text] of cases) assert.equal(formatCaller(overHttp(headers)), text);
});

test('a caller name may be Unicode, and is truncated and stripped of control characters', () => {
  const parsedName = (name: string) => overHttp({ 'carillon-caller': Buffer.from(name).toString('latin1') }).name;

  assert.equal(parsedName('Jürgen@büro'), 'Jürgen@büro');
  assert.equal(overHttp({ 'carillon-caller': 'J\xfcrgen' }).name, 'J\ufffdrgen');
  assert.equal(parsedName('\x1b[31mann\u202e\n'), '[31mann');
  assert.equal(parsedName('🎷'.repeat(1_000))?.length, 100);
  assert.equal(parsedName(' \t'), undefined);
});

/** As nats-server 2.9.10 writes it. */
const NATS_CLIENT_INFO =
  '{"start":"2026-12-21T08:16:19.794959233Z","host":"127.0.0.1","id":7,"acc":"SHOP","user":"bob","name":"billing",' +
  '"lang":"nats.js","ver":"3.4.0","rtt":1631905,"server":"NABU","kind":"Client","client_type":"nats"}';

test('a NATS caller is identified by its NATS account, or else by the name that the client sends', () => {
  assert.deepEqual(readNatsCaller(undefined, NATS_CLIENT_INFO), {
    door: 'nats',
    name: 'bob',
    account: 'SHOP',
    address: '127.0.0.1',
  });
  assert.deepEqual(readNatsCaller('billing', undefined), { door: 'nats', name: 'billing' });
  for (const invalidInfo of ['null', '7', '{"acc":7}', '{"acc"', '[]', '']) {
    assert.deepEqual(readNatsCaller(undefined, invalidInfo), { door: 'nats' });
  }
});
