/** Schedules in words, from the command line and the API to the stored job. */
import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { virtualCli } from '../virtual-cli.ts';

const SLOW = { slow: true } as const;
const JOB = { name: 'digest', schedule: 'weekdays at 9am New York time', command: 'true' };

test('a job file with words stores an expression, says so once, and then plans no change', SLOW, async () => {
  const { cli, ok } = await virtualCli();

  const saved = await cli('job put -', JSON.stringify(JOB));
  const planned = await cli('plan -f -', JSON.stringify(JOB));

  assert.match(saved.error, /understood as 'TZ=America\/New_York 0 9 \* \* 1-5': at 09:00 from Monday to Friday/);
  const stored = JSON.parse(await ok('job get digest --json'));
  assert.equal(stored.schedule, 'TZ=America/New_York 0 9 * * 1-5');
  assert.deepEqual(stored.clock_change, { missing: 'next', repeated: 'once' });
  assert.match(planned.out, /^no change/);
  assert.doesNotMatch(planned.out + planned.error, /understood/);
  assert.match(await ok('job list'), /^digest .* at 09:00 from Monday to Friday \(America\/New_York\)$/m);
});

test('a job file cannot say "tomorrow"', SLOW, async () => {
  const { cli } = await virtualCli();

  const { code, error } = await cli('job put -', JSON.stringify({ ...JOB, schedule: 'tomorrow at 3pm' }));

  assert.equal(code, 125);
  assert.match(error, /on which date\?/);
});

test('a queue schedule accepts words, unless they have no times', SLOW, async () => {
  const { cli, ok } = await virtualCli();

  const saved = await cli('queue schedule mail ada --schedule quarterly');
  const manual = await cli('queue schedule mail bob --schedule manually');

  assert.match(saved.error, /understood as '0 0 1 1,4,7,10 \*'/);
  assert.match(await ok('queue schedules mail'), /ada +0 0 1 1,4,7,10 \*/);
  assert.match(manual.error, /has no scheduled times/);
});

test('a single word is previewed as a schedule unless a job has that name', SLOW, async () => {
  const { ok } = await virtualCli();

  await ok('job add daily --schedule hourly --command true');

  assert.match(await ok('schedule preview monthly'), /^0 0 1 \* \*: /);
  assert.match(await ok('schedule preview daily'), /^0 \* \* \* \*: /);
});

test('a preview follows the DST rule of a new job', SLOW, async () => {
  const { call } = await virtualCli();
  const query = new URLSearchParams({ schedule: 'daily at 2:30am Berlin time', from: '2031-03-29T12:00:00Z' });
  const firstTime = async () => JSON.parse((await call('GET', `/v1/schedule/preview?${query}`)).text).times[0].utc;

  assert.equal(await firstTime(), '2031-03-30T01:00:00Z');
});

test('guessed commands for schedules, calendars, queues and names lead to commands that work', SLOW, async () => {
  const { cli, ok } = await virtualCli();
  await ok('job add a --schedule daily --command true');

  for (const [guess, advice, command] of [
    ['job next a', 'schedule preview NAME', 'schedule preview a'],
    ['job rename a b', 'job update NAME --displayname TEXT', 'job update a --displayname b'],
    ['calendar add closed 12-25', 'echo 12-25 | carillon calendar put NAME', 'calendar put closed'],
    ['job update a --skip-calendar closed', '--calendars NAME', 'job update a --calendars closed'],
    ['queue add q', 'queue create NAME', 'queue create q'],
  ] as const) {
    assert.ok((await cli(guess)).error.includes(advice), guess);
    const { code, error } = await cli(command, '12-25\n');
    assert.equal(code, 0, error);
  }
});
