/** `3M` is refused wherever a duration is accepted. Each test finds the durations in the product's own tables. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { API } from '../../src/api/dispatch.ts';
import { readOptions } from '../../src/jobs/executor-kinds/read-options.ts';
import { JOB_FIELDS } from '../../src/jobs/job-fields.ts';
import { ENQUEUE_OPTIONS } from '../../src/jobs/runs/enqueue-options.ts';
import { parseSchedule } from '../../src/jobs/schedule/schedule.ts';
import { parseDuration } from '../../src/jobs/schedule/time/duration.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import type { FieldType, JsonMap } from '../../src/jobs/values/field-types.ts';
import { readSettings } from '../../src/startup/settings/read-settings.ts';
import { settingsFor } from '../../src/startup/settings/table.ts';
import { jobView } from './fake-backend.ts';
import { at, setup } from './http-transport.ts';

const CAUSE = /has a capital M, which could mean minutes or months/;
const JOB = { name: 'a', schedule: '@hourly', command: 'date' };

test('a capital M is no duration, unless other units show that it means minutes', () => {
  for (const text of ['3M', ' 3 M ', '-3M', '3M15d', '3M 2W']) assert.equal(parseDuration(text), undefined, text);
  for (const text of ['3m', '3MIN', '3 Minutes', '3MS', '1H30M', '1 Hour and 30M', '1D 30M', '3M30S', '0M'])
    assert.notEqual(parseDuration(text), undefined, text);
});

test('a stored schedule or executor option with 3M still means three minutes', () => {
  assert.deepEqual(parseSchedule('@every 3M'), parseSchedule('@every 3m'));
  const options = { command: 'date', url: 'http://127.0.0.1/', method: 'GET' };
  for (const executor of ['shell', 'http', 'worker'])
    assert.equal(at(readOptions(executor, { ...options, timeout: '3M' }), 'options.timeoutMs'), 180_000);
});

test('the refusal says what to write for minutes and for months, and both are accepted', async () => {
  const table = [
    ['keep_runs_for', '3M', '3m', '90d'],
    ['keep_runs_for', '1,5M', '1,5m', '45d'],
    ['schedule', '@every 5M', '5m', '150d'],
    ['schedule', 'every 5M', '5m', '150d'],
    ...[1, 2, 3, 4, 6].map((n) => ['schedule', `@every ${n}M`, `${n}m`, `the schedule '0 0 1 */${n} *'`] as const),
  ] as const;

  for (const [field, text, minutes, months] of table) {
    const { call, backend } = setup();
    const save = (value: string) => call('POST', '/v1/jobs', { ...JOB, [field]: value });

    const refused = await save(text);

    assert.deepEqual([refused.status, backend.submissions], [400, []], text);
    assert.equal(at(refused.json, 'errors.0.allowed'), `${minutes} for minutes, or ${months} for months`);
    assert.equal((await save(text.toLowerCase())).status, 201);
    assert.equal((await save(/'(.*)'/.exec(months)?.[1] ?? text.replace(minutes.toUpperCase(), months))).status, 201);
  }
});

test('no parameter or field of an operation reads 3M as a duration', () => {
  const checked = new Set<string>();

  for (const { name: operation, query, fields } of API)
    for (const [name, param] of Object.entries({ ...query, ...fields }))
      for (const text of ['3M', '5/3M']) {
        if ('isMap' in param || param.read(text.toLowerCase()) === undefined) continue;
        if (param.read(text.replace('M', 'q')) !== undefined) continue;
        assert.equal(param.read(text), undefined, `${operation} ${name}`);
        checked.add(name);
      }
  for (const name of ['since', 'until', 'delay', 'rate']) assert.ok(checked.has(name), name);
});

test('every duration of a run, a pause and a token refuses 3M, and a payload or key does not', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const options = Object.values(ENQUEUE_OPTIONS).filter(({ kind }) => ['duration', 'time'].includes(kind.type));

  for (const run of [...options.map(({ json }) => ({ key: '1', [json]: '3M' })), { retry: { delay: '3M' } }]) {
    assert.match((await call('POST', '/v1/jobs/a/run?wait=false', run)).text, CAUSE);
  }
  assert.match((await call('POST', '/v1/jobs/a/pause?until=3M')).text, CAUSE);
  assert.match((await call('POST', '/v1/tokens/t', { role: 'viewer', expires: '3M' })).text, CAUSE);
  assert.match((await call('POST', '/v1/join-tokens', { expires: '3M' })).text, CAUSE);
  assert.match((await call('PATCH', '/v1/settings?keep_fires=3M')).text, CAUSE);
  assert.match((await call('PUT', '/v1/limits/db?rate=100/M')).text, /\/m for minutes, or a limit per day/);
  assert.ok((await call('POST', '/v1/jobs/a/run?wait=false', { key: '3M', payload: { delay: '3M' } })).status < 300);
});

test('every duration of a job or an executor refuses 3M', async () => {
  const { call } = setup();
  const samples = (json: string, { read, parts }: FieldType<unknown>): readonly JsonMap[] => {
    if (parts) return Object.entries(parts).flatMap((part) => samples(...part).map((one) => ({ [json]: one })));
    if (read('3m', json, []) === 180_000) return [{ [json]: '3M' }];
    return at(read('5/3m', json, []), 'perMs') === 180_000 ? [{ [json]: '5/3M' }] : [];
  };
  const ofFields = Object.values(JOB_FIELDS).flatMap(({ json, kind }) => samples(json, kind as FieldType<unknown>));
  const request = { url: 'http://127.0.0.1/', method: 'GET', timeout: '3M' };
  const ofOptions = [
    { executor_config: { timeout: '3M' } },
    { command: null, executor: 'http', executor_config: request },
  ];

  for (const fields of [...ofFields, ...ofOptions])
    assert.match((await call('POST', '/v1/jobs', { ...JOB, ...fields })).text, CAUSE, JSON.stringify(fields));
  for (const name of ['keep_runs_for', 'must_succeed_by', 'slower_than', 'max_delay', 'key_rate'])
    assert.ok(JSON.stringify(ofFields).includes(`"${name}"`), name);
  const harmless = { schedule: '@daily # not every 3M', memory: '30M', displayname: '3M', env: { timeout: '3M' } };
  assert.equal((await call('POST', '/v1/jobs', { ...JOB, ...harmless })).status, 201);
});

test('a refused duration that seems to be in months is told that there is no such unit', async () => {
  const { call } = setup();
  const detailOf = async (fields: JsonMap) =>
    String(at((await call('POST', '/v1/jobs', { ...JOB, ...fields })).json, 'detail'));

  for (const text of ['3mo', '3 months', '3 Mon'])
    assert.match(await detailOf({ keep_runs_for: text }), /for months, write 90d/, text);
  for (const schedule of ['3M', 'every 3M at 9am']) assert.match(await detailOf({ schedule }), CAUSE);
  for (const schedule of ['at 9 M-F', '9 M-F', 'every week at 9 M W F'])
    assert.doesNotMatch(await detailOf({ schedule }), /for months/, schedule);
  assert.doesNotMatch(await detailOf({ retries: '3M' }), /months/);
});

test('every duration among the node settings refuses 3M', () => {
  const zones = createIntlZones();
  const rows = settingsFor('server').filter(
    ([, { read }]) => read('3m', zones) === 180_000 || read('3h', zones) === 10_800_000,
  );

  for (const [name] of rows)
    assert.throws(() => readSettings('server', { flags: {}, environment: {}, file: { [name]: '3M' } }, zones), CAUSE);
  assert.ok(rows.length > 5);
});
