import assert from 'node:assert/strict';
import { test } from 'node:test';
import { warningHeader } from '../../../src/api/request.ts';
import { HEADER_BYTES_MAX, limitHeader } from '../../../src/api/transports/header-limit.ts';
import { at, setup } from '../http-transport.ts';

const JOB = { name: 'x', command: 'true', targets: 1 };

test('the warning for a cron expression with a range of seconds stays short', async () => {
  const reply = await setup().call('POST', '/v1/jobs', { ...JOB, schedule: '* 5-49 * * * SUN' });

  assert.equal(
    reply.headers['carillon-warning'],
    "'* 5-49 * * * SUN' fires every second in minutes 5 to 49 of every hour, every Sunday; " +
      "'0 5-49 * * * SUN' fires every minute from :05 to :49 of every hour, every Sunday",
  );
});

test('a long warning header is truncated, and the body keeps every warning', async () => {
  const { call } = setup();
  const schedule = Array.from({ length: 20 }, (_, hour) => `* 5-49 ${hour} * * SUN`).join('\n');

  const reply = await call('POST', '/v1/jobs', { ...JOB, schedule });

  const header = String(reply.headers['carillon-warning']);
  assert.equal((at(reply.json, 'warnings') as readonly string[]).length, 20);
  assert.equal(header.length, HEADER_BYTES_MAX);
  assert.match(header, /^'\* 5-49 0 .*\.\.\. \(truncated\)$/);
});

test('a truncated warning can be decoded wherever the cut falls', () => {
  for (let padding = 0; padding < 27; padding += 1) {
    const header = limitHeader(warningHeader(['x'.repeat(padding) + 'é€😀'.repeat(500)])['Carillon-Warning'] ?? '');

    assert.ok(header.length <= HEADER_BYTES_MAX);
    assert.match(decodeURIComponent(header), /^x*[é€😀]{200,}\.\.\. \(truncated\)$/u);
  }
});
