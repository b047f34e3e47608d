import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../../helpers/dev-node.ts';
import { test } from '../../../helpers/slow.ts';
import { virtualCli } from '../../virtual-cli.ts';

const jobFile = (name: string, fields: object = {}): string =>
  JSON.stringify({ name, schedule: '0 3 * * *', command: 'charge', metadata: { team: 'shop' }, ...fields });

test('plan and apply warn if a renamed job would run under both names', { slow: true }, async () => {
  const { cli } = await virtualCli();
  await cli('apply -f -', jobFile('billing'));
  const warns = async (line: string, file: string) => /as job billing/.test((await cli(line, file)).error);

  assert.equal(await warns('plan -f -', jobFile('invoices')), true);
  assert.equal(await warns('plan -f - --prune --label team=shop', jobFile('invoices')), false);
  assert.equal(await warns('plan -f -', `[${jobFile('invoices')}, ${jobFile('billing')}]`), false);
  for (const fields of [{ command: 'other' }, { schedule: '@hourly' }, { disabled: true }])
    assert.equal(await warns('plan -f -', jobFile('invoices', fields)), false);
  assert.equal(await warns('apply -f -', jobFile('invoices')), true);
});

test('a renamed job is recognised if its schedule is stored in another form', { slow: true }, async () => {
  const { cli } = await virtualCli();
  for (const schedule of ['weekdays at 9:00', 'daily at 9am UTC', '@every 1d']) {
    await cli('apply -f -', jobFile('billing', { schedule }));

    const { error } = await cli('plan -f -', jobFile('invoices', { schedule }));

    assert.match(error, /as job billing/, schedule);
  }
});

test("Dkron's forward: true is accepted", { slow: true }, async () => {
  const { cli, post, get } = await virtualCli();
  const job = {
    name: 'a',
    schedule: '@daily',
    executor: 'shell',
    executor_config: { command: 'a' },
    processors: { log: { forward: true } },
  };

  await post('/v1/jobs', job);

  assert.deepEqual(await get('/v1/jobs/a', 'processors'), { log: { forward: 'true' } });
  assert.match((await cli('import dkron -', JSON.stringify([job]))).out, /forward/);
});

test('a holiday feed with observances is refused, until they are skipped or kept', { slow: true }, async () => {
  const { cli, ok } = await virtualCli();
  const event = (day: string, name: string, kind: string): string =>
    `BEGIN:VEVENT\nDTSTART;VALUE=DATE:${new Date().getFullYear() + 1}${day}\nSUMMARY:${name}\nDESCRIPTION:${kind}\nEND:VEVENT\n`;
  const events =
    event('0415', 'Tax Day', 'Observ\n ance\\nTo hide observances') +
    event('1225', 'Christmas', 'Observance of Christmas');
  const file = join(await temporaryDirectory(), 'us.ics');
  writeFileSync(file, `BEGIN:VCALENDAR\n${events}END:VCALENDAR\n`);
  const document = `kind: calendar\nname: us\nfile: ${file}\nobservances: `;

  assert.match((await cli(`calendar put us ${file}`)).error, /1 observance, such as 'Tax Day'.*--observances skip/);
  assert.doesNotMatch(await ok('calendar list'), /^us /m);
  for (const [line, input, names] of [
    [`calendar put us ${file} --observances skip`, '', 'Christmas'],
    [`calendar put us ${file} --observances keep`, '', 'Tax Day,Christmas'],
    ['apply -f -', `${document}skip`, 'Christmas'],
  ] as const) {
    assert.doesNotMatch((await cli(line, input)).error, /observance/, line);
    assert.equal((await ok('calendar show us')).match(/Tax Day|Christmas/g)?.join(), names, line);
  }
  assert.match((await cli('plan -f -', `${document}maybe`)).error, /must be skip or keep/);
});

test('a feed with whole days and timed events is refused, until those are skipped or kept', {
  slow: true,
}, async () => {
  const { cli, ok } = await virtualCli();
  const year = new Date().getFullYear() + 1;
  const events = [
    `DTSTART;VALUE=DATE:${year}0216\nSUMMARY:放假`,
    `DTSTART:${year}0214T090000\nDTEND:${year}0214T180000\nSUMMARY:补班`,
  ].map((event) => `BEGIN:VEVENT\n${event}\nEND:VEVENT\n`);
  const file = join(await temporaryDirectory(), 'cn.ics');
  writeFileSync(file, `BEGIN:VCALENDAR\n${events.join('')}END:VCALENDAR\n`);
  const document = `kind: calendar\nname: cn\nfile: ${file}\n`;

  for (const { code, error } of [await cli(`calendar put cn ${file}`), await cli('apply -f -', document)]) {
    assert.notEqual(code, 0);
    assert.match(error, /'补班' on \d{4}-02-14.*--timed-events skip/);
  }
  assert.match(await ok('calendar list'), /no calendars/);
  for (const [line, input, names] of [
    [`calendar put cn ${file} --timed-events skip`, '', '放假'],
    [`calendar put cn ${file} --timed-events keep`, '', '补班,放假'],
    ['apply -f -', `${document}timed_events: skip`, '放假'],
  ] as const) {
    await cli(line, input);
    assert.equal((await ok('calendar show cn')).match(/补班|放假/g)?.join(), names, line);
  }
  assert.match((await cli('plan -f -', `${document}timed_events: maybe`)).error, /must be skip or keep/);
});
