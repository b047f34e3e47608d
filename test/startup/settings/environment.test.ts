import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterSettingWarnings } from '../../../src/startup/cluster-settings.ts';
import { readKey } from '../../../src/startup/secret-bytes.ts';
import { cleanEnvironment, environmentWarnings } from '../../../src/startup/settings/environment.ts';

test('enclosing quotes and a trailing carriage return are removed from a setting', () => {
  for (const value of ['"role=db"', "'role=db'", 'role=db\r', '"role=db"\r'])
    assert.deepEqual(cleanEnvironment({ CARILLON_TAG: value }), { CARILLON_TAG: 'role=db' });
});

test('inner quotes, and variables that are not settings, are unchanged', () => {
  const environment = { CARILLON_MAIL_FROM: '"Ops" <ops@example.com>', CARILLON_PAYLOAD: '"text"', OTHER: '"a"' };

  assert.deepEqual(cleanEnvironment(environment), environment);
  assert.deepEqual(environmentWarnings(environment), []);
});

test('a directory variable with quotes or a trailing carriage return is used unchanged, with a warning', () => {
  const environment = { CARILLON_DATA_DIR: '/data\r', CARILLON_BACKUP_DIR: '"/backup"' };

  const warnings = environmentWarnings(environment).join('\n');

  assert.deepEqual(cleanEnvironment(environment), environment);
  assert.match(warnings, /CARILLON_DATA_DIR ends with a carriage return/);
  assert.match(warnings, /CARILLON_BACKUP_DIR is in quotes/);
});

test('CRLF line endings or a BOM do not change the key read from a key file', () => {
  const key = '0123456789abcdef0123456789abcdef';

  for (const text of [`${key}\r\n`, `\uFEFF${key}\r\n`])
    assert.deepEqual(readKey(Buffer.from(text)), { value: new TextEncoder().encode(key) });
});

test('the TZ variable causes a warning only if it differs from the default time zone and `default-zone` is not set', () => {
  const stored = { defaultZone: 'Asia/Tokyo', defaultTargets: 1, keepFiresMs: 1_000 };
  const warnings = (tz?: string, given: string[] = []) =>
    clusterSettingWarnings({ ...stored, given: new Set(given) }, stored, tz);

  for (const tz of [undefined, '', 'Etc/UTC', ':/etc/localtime', 'Asia/Tokyo']) assert.deepEqual(warnings(tz), []);
  assert.deepEqual(warnings('Europe/Berlin', ['default-zone']), []);
  assert.match(warnings(':/usr/share/zoneinfo/Europe/Berlin').join(), /--default-zone Europe\/Berlin$/);
});
