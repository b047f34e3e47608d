/** Generates job documents as JSON text, with many values that the editor's controls cannot express. Some are invalid. */
import { type Arbitrary, fc } from '../../helpers/seed.ts';
import { FULL_JOB } from '../full-job.ts';

const one = (...values: readonly unknown[]): Arbitrary<unknown> => fc.constantFrom(...values);
const text = fc.oneof(
  fc.string({ unit: 'grapheme', maxLength: 8 }),
  one(' x ', 'no', '1.10', '0644', 'null', '~', 'a: b #c', 'l1\nl2\n', ' a\n\tb', 'a\r\nb', '"q"', '<b>', '2027-01-01'),
);
const duration = one('1.5s', '90s', '1h1m1s', '1001ms', '20h');
const map = fc.dictionary(fc.constantFrom('a', 'on', 'a.b', '<<', '7', 'constructor'), text, { maxKeys: 3 });

/** Stands for JSON text that JavaScript would change. */
const INPUT = 'exact input';
const INPUTS = ['12345678901234567890', '{"b":1.0,"2":[1e3,null],"1":{}}', '{"a":1,"a":2}', '"1"', 'false', '[]', '""'];

const task = fc.oneof(
  fc.record(
    {
      command: one('true', 'false | cat', '#!/bin/sh\necho "a" # b\n', ' echo  a '),
      env: fc.record({ A: text }),
      pipefail: fc.boolean(),
      errexit: fc.boolean(),
      memory: one('64MB', '100000001B'),
    },
    { requiredKeys: ['command'] },
  ),
  executor(
    'shell',
    { command: one('echo "a b"') },
    { shell: one('true', 'false', '1'), env: one('A=1, B=2', '{"A":"1,2"}'), custom: one('') },
  ),
  executor(
    'http',
    { url: one('http://127.0.0.1:1/'), method: one('GET', 'post', 'PURGE') },
    {
      headers: one('["A: b","A: c"]', 'A:b\n\nC: d', '{"A":"b"}', ''),
      body: text,
      timeout: one('7', '0'),
      expectCode: one('2xx', '200', ''),
      redirectToGet: one('T', 'false'),
    },
  ),
  executor('function', { module: one('rows.mjs'), input: one(INPUT) }, {}),
  executor('worker', {}, { input: one(INPUT) }),
  executor('docker', { image: one('alpine') }, { volumes: one('/a:/a,b:/b'), pull: one('NEVER') }),
);

/** None of these fires, because every job starts in 2098. */
const trigger = fc.oneof(
  fc.record({
    schedule: one(
      '@manually',
      '@daily',
      '@every 90m',
      '0 9 * * 1-5',
      '0 30 2 * * 7',
      'H H * * mon',
      '# two\n0 3 * * 1\n0 5 L * *',
      '@at 2099-01-01T00:00:01+05:45',
      '@every 14d from 2030-01-04T09:00:00Z',
    ),
  }),
  one(
    { parent_job: 'root', schedule: '@daily' },
    { after: ['root failed'] },
    { after: ['root'], schedule: '@daily' },
    { schedule: 'TZ=Asia/Tokyo 0 3 * * *' },
  ),
);

const {
  command,
  executor_config,
  schedule,
  env,
  pipefail,
  errexit,
  processes,
  streams,
  background,
  memory,
  ...general
} = FULL_JOB;
const options = fc.record(
  {
    ...Object.fromEntries(Object.entries(general).map(([field, value]) => [field, one(value)])),
    ...{ displayname: text, owner: text, metadata: map, timeout: duration, jitter: duration },
    defaults: one(2027),
    disabled: fc.boolean(),
    targets: one(1, 3, 'all'),
    concurrency: one('', 'allow', 'forbid'),
    clock_change: one({ missing: 'skip' }, { repeated: 'once' }, { missing: 'skip', repeated: 'twice' }),
    notify: one({ to: ['ops', 'Ann <ann@example.org>'] }, { on: ['failed'], after: 1, slower_than: '1.5s' }),
    processors: one({}, { log: {} }, { log: { forward: 'true' } }),
    must_succeed_by: one('06:30', '2h'),
    webhook_secret: one('0123456789012345678901234567890123456789'),
  },
  { requiredKeys: [] },
);

export const generatedJobs: Arbitrary<string> = fc
  .tuple(options, trigger, task, fc.constantFrom(...INPUTS), fc.iterator(fc.boolean(), { minLength: Infinity }))
  .map(([fields, when, what, input, coins]) => {
    const some = Object.fromEntries(Object.entries(fields).filter(() => coins.next().value));
    const job = Object.assign(some, when, what, { starts_at: '2098-01-01T00:00:00Z' });
    return JSON.stringify(job).replace(`"${INPUT}"`, input);
  });

type Options = Readonly<Record<string, Arbitrary<unknown>>>;

function executor(name: string, required: Options, optional: Options): Arbitrary<object> {
  const config = fc.record({ ...required, ...optional }, { requiredKeys: Object.keys(required) });
  return fc.record({ executor: one(name), executor_config: config });
}
