import assert from 'node:assert/strict';
import { test } from 'node:test';
import { variantOf } from '../../../src/jobs/problems/variants.ts';

/** Each `{a|b}` stands for two errors. */
const both = (text: string) => [1, 2].map((at) => text.replace(/\{([^{}|]*)\|([^{}|]*)\}/g, (...parts) => parts[at]));

for (const text of [
  "KeyError: '{customer|currency}'",
  "KeyError: '{41|42}'",
  'connect ECONNREFUSED 10.{1|2}.0.5:5432',
  'connect ECONNREFUSED 127.0.0.1:{5432|6379}',
  'curl: (7) Failed to connect to localhost port {8080|9090} after 0 ms',
  'getaddrinfo ENOTFOUND {db1|db2}.internal',
  'could not translate host name {postgres01|postgres02}',
  'dial tcp [fd00::{5|6}]:5432: connect: connection refused',
  'cat: /srv/in/batch-{1|2}.csv: No such file or directory',
  'GET https://cdn.example.org/{prices|stock}.csv returned status 404',
])
  test(`two causes: ${text}`, () => assert.equal(new Set(both(text).map((one) => variantOf(one, false))).size, 2));

for (const text of [
  'curl: (7) Failed to connect to db1 port 80 after {0|12} ms',
  'db1: timeout after {30001ms|2.5s}, {3|40} rows left, attempt {1/3|2/3}',
  '{2027-01-04T03:05:11.120Z|2027-01-05 14:00:00} [{311|4242}] FATAL: role "app" does not exist',
  'Jan {4 03:05:11|5 14:00:00} db1 is down',
  'E{0104 03:05:11.120|0105 14:00:00.981} db1 is down',
  "cannot open '/srv/dump-{2027-01-04|20270105}.sql'",
  'request {0f8fad5b-d9cb-469f-a165-70867728950e|7c9e6679-7425-40de-944b-e07fc1f90ae7} to db1 failed',
  'no such customer "{cus_9s6XKzkNRiz8i3|cus_NffrFeUfNV2Hib}"',
  'read tcp {10.0.0.1:54321|10.0.0.2:40000}->10.0.0.5:5432: connection reset by peer',
  'GET https://api.example.org/orders?page={1|2} returned status 500',
  `${'x '.repeat(90)}db1 after {3|300} ms at {host-name-12|host-name-}`,
])
  test(`one cause: ${text.slice(-90)}`, () =>
    assert.equal(new Set(both(text).map((one) => variantOf(one, false))).size, 1));

test('the paths of HTTP jobs are no variants', () => {
  assert.equal(new Set(both('POST https://shop.test/{a|b} failed').map((one) => variantOf(one, true))).size, 1);
});

test('an error without names has no variant, so its incident has the key of its error group', () => {
  assert.equal(variantOf('exit code 1: disk full after 300 rows', false), '');
});
