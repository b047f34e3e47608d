import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { retryAfterMs } from '../../../src/base/net/system-retry-after.ts';
import { retryOfResponse } from '../../../src/executors/http/system-retry-headers.ts';

const NOW_MS = Date.UTC(2060, 10, 6, 8, 48, 37);

function useTokyoTimeZone(context: TestContext): void {
  const zone = process.env['TZ'];
  process.env['TZ'] = 'Asia/Tokyo';
  context.after(() => {
    if (zone === undefined) delete process.env['TZ'];
    else process.env['TZ'] = zone;
  });
}

test('every form of Retry-After gives the same delay, whatever the local time zone', (context) => {
  useTokyoTimeZone(context);

  for (const header of [
    ' 60 ',
    '60.0',
    'Sat, 06 Nov 2060 08:49:37 GMT',
    'Saturday, 06-Nov-60 08:49:37 GMT',
    'Sat Nov  6 08:49:37 2060',
    'Sat, 06 Nov 2060 08:49:37',
    'Sat, 6 Nov 2060 09:49:37 +0100',
    '2060-11-06T08:49:37',
    '2060-11-06T09:49:37.000+01:00',
  ])
    assert.equal(retryAfterMs(header, NOW_MS), 60_000, header);
});

test('a Retry-After date in the past means no delay, and a malformed value is ignored', () => {
  assert.equal(retryAfterMs('Sunday, 06-Nov-11 08:49:37 GMT', NOW_MS), 0);
  for (const header of [undefined, '', '-5', 'soon 2070', 'Sat, 06 Nov 2060 25:49:37 GMT'])
    assert.equal(retryAfterMs(header, NOW_MS), undefined, header);
});

test('the HTTP executor reads an asctime date as UTC', (context) => {
  useTokyoTimeZone(context);
  context.mock.method(Date, 'now', () => NOW_MS);

  assert.equal(retryOfResponse(503, { 'retry-after': 'Sat Nov  6 08:49:37 2060' }).retryInMs, 60_000);
});
