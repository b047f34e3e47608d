/** `3M` is three minutes wherever a duration is accepted. Each test finds the durations in the product's own tables. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { API, dispatchRequest } from '../../src/api/dispatch.ts';
import type { Params } from '../../src/api/operation-definition.ts';
import { EXECUTORS } from '../../src/jobs/executor-kinds/executor-kinds.ts';
import { JOB_FIELDS } from '../../src/jobs/job-fields.ts';
import { documentMonthWarnings } from '../../src/jobs/job-month-warnings.ts';
import { ENQUEUE_OPTIONS } from '../../src/jobs/runs/enqueue-options.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { monthWarnings } from '../../src/jobs/schedule/time/month-warnings.ts';
import type { FieldType, Json, JsonMap } from '../../src/jobs/values/field-types.ts';
import { readSettings, settingMonthWarnings } from '../../src/startup/settings/read-settings.ts';
import { settingsFor } from '../../src/startup/settings/table.ts';
import { FakeBackend, fakeContext, jobView } from './fake-backend.ts';
import { at, type Reply, setup } from './http-transport.ts';
import { VirtualCluster } from './virtual-cluster.ts';

const WARNING = /3 minutes, not 3 months/;
const JOB = { name: 'a', schedule: '@hourly', command: 'date' };
const warningOf = ({ headers }: Reply): string => String(headers['carillon-warning'] ?? '');

/** Returns `3M`, or a rate with that period, if `accepts` takes it for a duration. */
function sampleFor(accepts: (text: string) => boolean): string | undefined {
  return ['3M', '5/3M'].find((text) => accepts(text) && !accepts(text.replace('M', 'Q')));
}

/** A parameter that is parsed later has a duration as an example in its description. */
function durationsIn(params: Params = {}): readonly (readonly [string, string])[] {
  return Object.entries(params).flatMap(([name, param]) => {
    if ('isMap' in param) return [];
    const isDescribed = /`\d+[mhd]`|\ba duration\b/.test(`${param.meaning} ${param.allowed}`);
    const sample = sampleFor((text) => param.read(text) !== undefined) ?? (isDescribed ? '3M' : undefined);
    return sample === undefined ? [] : [[name, sample] as const];
  });
}

test('a capital M causes a warning unless other units show that it means minutes', () => {
  for (const text of ['3M', ' 3 M ', '-3M', '3M15d', '3M 2W', '@every 3M', 'EVERY 3M', '100/3M'])
    assert.match(monthWarnings('field', text).join(), WARNING, text);
  const clear = ['3m', '3MIN', '3 Minutes', '3MS', '1H30M', '1 Hour and 30M', '1D 30M', '3M30S', 'PT3M', '9 AM', 'M'];
  for (const text of [...clear, '0M', '0 3 * * MON', 'TZ=Europe/Madrid @daily', '100/Minute', 3, null])
    assert.deepEqual(monthWarnings('field', text), [], String(text));
});

test('the warning says what to write for minutes and for months', async () => {
  const { call } = setup();
  const save = (fields: JsonMap) => call('POST', '/v1/jobs', { ...JOB, ...fields });
  const table = [
    ['keep_runs_for', '3M', '3m', '90d'],
    ['keep_runs_for', '1,5M', '1,5m', '45d'],
    ['schedule', '@every 5M', '5m', '150d'],
    ...[1, 2, 3, 4, 6].map((n) => ['schedule', `@every ${n}M`, `${n}m`, `the schedule '0 0 1 */${n} *'`] as const),
  ] as const;

  for (const [field, text, minutes, months] of table) {
    const warning = warningOf(await save({ [field]: text }));
    const corrected = await save({
      [field]: /'(.*)'/.exec(months)?.[1] ?? text.replace(minutes.toUpperCase(), months),
    });

    assert.ok(warning.includes(`write ${minutes} for minutes, or ${months} for months`), warning);
    assert.equal(corrected.status, 201);
    assert.doesNotMatch(warningOf(corrected) + warningOf(await save({ [field]: text.toLowerCase() })), /minutes, not/);
  }
  assert.match(
    monthWarnings('rate', '100/M').join(),
    /1 minute, not 1 month: write \/m for minutes, or a limit per day/,
  );
});

test('every duration of every operation warns about 3M, on each transport', async () => {
  const backend = new FakeBackend();
  backend.stored.set('a', jobView('a'));
  const context = fakeContext(backend);
  const checked = new Set<string>();

  for (const operation of API)
    for (const place of ['query', 'fields'] as const)
      for (const [name, sample] of durationsIn(operation[place]))
        for (const transport of ['http', ...(operation.nats === null ? [] : ['nats' as const])] as const) {
          const sent = { [name]: sample };
          const query = place === 'query' || transport === 'nats' ? sent : {};
          const body = Buffer.from(place === 'fields' || transport === 'nats' ? JSON.stringify(sent) : '');

          const { headers } = await dispatchRequest(context, transport, operation, { query, body, name: 'a', id: '' });

          const found = headers['Carillon-Warning']?.match(/3 minutes, not 3 months/g);
          assert.equal(found?.length, 1, `${transport} ${operation.name} ${name}`);
          checked.add(name);
        }
  for (const name of ['since', 'until', 'delay', 'expires', 'max_offline', 'rate']) assert.ok(checked.has(name), name);
});

test('every duration of an enqueue request warns about 3M, once for a whole list, and a payload does not', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const options = Object.values(ENQUEUE_OPTIONS).filter(({ kind }) => ['duration', 'time'].includes(kind.type));

  for (const { json } of options) {
    const runs = [{}, { key: '1', [json]: '3M' }, { key: '2', [json]: '6M' }];

    assert.match(warningOf(await call('POST', '/v1/jobs/a/run?wait=false', runs[1])), WARNING, json);
    for (const body of [{ runs }, runs])
      assert.equal(warningOf(await call('POST', '/v1/jobs/a/runs', body)).match(/minutes, not/g)?.length, 1, json);
  }
  assert.match(
    warningOf(await call('POST', '/v1/jobs/a/run?wait=false', { retry: { delay: '3M' } })),
    /3M in retry.delay/,
  );
  const harmless = { key: '3M', payload: { delay: '3M' } };
  assert.doesNotMatch(warningOf(await call('POST', '/v1/jobs/a/run?wait=false', harmless)), WARNING);
});

test('every duration of a job or an executor warns about 3M', () => {
  const samples = (json: string, { read, parts }: FieldType<unknown>): readonly JsonMap[] => {
    if (parts) return Object.entries(parts).flatMap((part) => samples(...part).map((one) => ({ [json]: one })));
    const sample = sampleFor(
      (text) => JSON.stringify(read(text, json, [])) === JSON.stringify(read('5/3m', json, []) ?? 180_000),
    );
    return sample === undefined ? [] : [{ [json]: sample }];
  };
  const ofFields = Object.values(JOB_FIELDS).flatMap(({ json, kind }) => samples(json, kind as FieldType<unknown>));
  const ofOptions = Object.entries(EXECUTORS).flatMap(([executor, { options }]) =>
    Object.entries(options)
      .filter(([, { type }]) => type === 'duration')
      .map(([name]) => ({ executor, executor_config: { [name]: '3M' } })),
  );

  for (const document of [...ofFields, ...ofOptions, { command: 'date', executor_config: { timeout: '3M' } }])
    assert.match(documentMonthWarnings(document).join(), WARNING, JSON.stringify(document));
  for (const name of ['keep_runs_for', 'must_succeed_by', 'slower_than', 'max_delay', 'key_rate', 'http'])
    assert.ok(JSON.stringify([ofFields, ofOptions]).includes(`"${name}"`), name);
  assert.deepEqual(documentMonthWarnings({ memory: '3M', displayname: '3M', env: { timeout: '3M' } }), []);
});

test('a preview, a plan, a queue and its schedules warn about 3M, also if nothing changes', async () => {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const call = async (method: string, url: string, body?: unknown) =>
    (await cluster.send([{ method, url, body }]))[0] as Reply;
  const job = { ...JOB, schedule: 'every 3M' };
  const warningsIn = ({ json }: Reply): string => JSON.stringify(at((json as Json[])[0], 'warnings') ?? []);

  assert.match(warningOf(await call('GET', '/v1/schedule/preview?schedule=every%203M')), WARNING);
  for (const outcome of ['created', 'unchanged']) {
    const planned = await call('POST', '/v1/plan', [job]);
    await call('POST', '/v1/jobs', job);
    const queue = await call('PUT', '/v1/queues/mail', { keep_results_for: '3M' });

    assert.deepEqual([at((planned.json as Json[])[0], 'outcome'), at(queue.json, 'outcome')], [outcome, outcome]);
    assert.match(warningsIn(planned), WARNING, outcome);
    assert.match(warningOf(queue), WARNING, outcome);
    for (const fields of [{ schedule: '@every 3M' }, { jitter: '3M' }, { attempt_timeout: '3M' }]) {
      const schedules = [{ key: Object.keys(fields).join(), schedule: '@daily', ...fields }];
      assert.match(warningOf(await call('PUT', '/v1/queues/mail/schedules', { schedules })), WARNING, outcome);
    }
  }
});

test('a refused duration that seems to be in months is told that there is no such unit', async () => {
  const { call } = setup();
  const detailOf = async (fields: JsonMap) =>
    String(at((await call('POST', '/v1/jobs', { ...JOB, ...fields })).json, 'detail'));

  const tooShort = await call('PATCH', '/v1/settings?keep_fires=3M');

  assert.match(String(at(tooShort.json, 'detail')), /M means minutes.*for months, write 90d/);
  for (const text of ['3mo', '3 months', '3 Mon'])
    assert.match(await detailOf({ keep_runs_for: text }), /for months, write 90d/, text);
  assert.match(await detailOf({ schedule: '3M' }), /M means minutes/);
  assert.match(await detailOf({ schedule: 'every 3M at 9am' }), /M means minutes/);
  for (const schedule of ['at 9 M-F', '9 M-F', 'every week at 9 M W F'])
    assert.doesNotMatch(await detailOf({ schedule }), /for months/, schedule);
  assert.doesNotMatch(await detailOf({ retries: '3M' }), /months/);
});

test('every duration among the node settings warns about 3M, or mentions months when it refuses it', () => {
  const zones = createIntlZones();
  const rows = settingsFor('server').filter(
    ([, { read }]) => read('3m', zones) === 180_000 || read('3h', zones) === 10_800_000,
  );

  for (const [name, { read }] of rows) {
    const sources = { flags: {}, environment: {}, file: { [name]: '3M' } };

    if (read('3M', zones) === undefined)
      assert.throws(() => readSettings('server', sources, zones), /for months/, name);
    else assert.match(settingMonthWarnings('server', sources).join(), WARNING, name);
  }
  assert.ok(rows.length > 5);
});
